// Goal: plain and TLS connections behave the same with the addon's sockets and with Node's.
// @module-tag slow

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { nativeSockets } from "../../platform/net/sockets.ts";
import { suite } from "./suite.ts";
import { onlyTls } from "./testing/rig.ts";

const folder = mkdtempSync(join(tmpdir(), "transport-"));
afterAll(() => rmSync(folder, { recursive: true }));

suite("node", { nodeSockets: true });
suite("node, unix", { nodeSockets: true, unixSocket: join(folder, "node") });
suite("node, TLS", { ...onlyTls, nodeSockets: true });
describe("with the addon", { tags: "addon" }, () => {
  suite("native", {});
  suite("native, TLS", onlyTls);
  suite("native, unix", { unixSocket: join(folder, "native") });

  test("transport: the addon provides sockets", () => expect(nativeSockets()).not.toBeNull());
});
