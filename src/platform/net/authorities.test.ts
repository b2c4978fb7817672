// Goal: an outgoing connection trusts exactly the authorities that are in their file now, and
// records when the server's certificate expires.
// @module-tag openssl
// @module-tag slow

import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, get } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { makeExpiringCertificate } from "../testing/certificate.ts";
import { followingAuthorities, httpsAgent } from "./agents.ts";
import { usedCertificates } from "./expiry.ts";

test.each(["a service's own file", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"])(
  "authorities: %s can be replaced while the process runs",
  async (source) => {
    const folder = mkdtempSync(join(tmpdir(), "strongroom-"));
    const first = makeExpiringCertificate(folder, 10);
    const isVariable = !source.includes(" ");
    if (isVariable) vi.stubEnv(source, first.caFile);
    const read = async () => readFileSync(first.caFile, "utf8");
    const own = isVariable ? {} : followingAuthorities("", read);
    const agent = httpsAgent({ environment: {}, ...own });
    const server = createServer(first, (_, reply) => reply.setHeader("connection", "close").end());
    onTestFinished(() => {
      vi.unstubAllEnvs();
      agent.destroy();
      server.close();
      rmSync(folder, { recursive: true });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const daysLeft = async (): Promise<number> => {
      const [response] = await once(get(`https://${address}`, { agent }), "response");
      await once(response.resume(), "end");
      const found = usedCertificates.list().find(({ name }) => name.endsWith(address));
      return Math.round((Number(found?.expiresMs) - Date.now()) / 86_400_000);
    };
    expect(await daysLeft()).toBe(10);
    const second = makeExpiringCertificate(folder, 400);
    await expect(daysLeft()).rejects.toThrow("certificate");
    server.setSecureContext(second);
    expect(await daysLeft()).toBe(400);
  },
);

test("authorities: the last ones outlast a hang, but not their deletion", async () => {
  const read = vi.fn(async () => "second");
  const { readCa } = followingAuthorities("first", read);
  expect(await readCa?.()).toBe("second");
  read.mockRejectedValue(new StrongroomError("VOLUME_STALLED"));
  expect(await readCa?.()).toBe("second");
  read.mockRejectedValue(new Error("ENOENT"));
  await expect(readCa?.()).rejects.toThrow("ENOENT");
});
