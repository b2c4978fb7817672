// Goal: an import that runs for weeks does not leak connections to the source.

import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, test } from "vitest";
import { until } from "../../platform/testing/wait.ts";
import { Findings } from "../findings.ts";
import { wholeShard } from "../shards.ts";
import { silent } from "../testing/rdb.ts";
import type { ChangesTarget } from "./changes-target.ts";
import { SourceFollower } from "./follower.ts";

test("follower: it closes each connection on which the source refuses INFO", async () => {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    socket.on("data", (bytes) => socket.write(bytes.includes("PING") ? "+PONG\r\n" : "-NO\r\n"));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  let looks = 0;
  const follower = new SourceFollower({
    master: wholeShard({ host: "127.0.0.1", port, tls: null, login: [] }),
    target: { record: { position: 0, stream: "" }, checkOwner: async () => {} } as ChangesTarget,
    findings: new Findings(silent, false),
    looked: () => looks++,
    finishes: false,
    report: {
      ...silent,
      get stopping() {
        return looks > 1;
      },
    },
  });
  await expect(follower.run(null)).rejects.toThrow("IMPORT_INTERRUPTED");
  await until(() => sockets.size === 0);
  server.close();
});
