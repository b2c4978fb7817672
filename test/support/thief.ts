/**
 * Someone who has the secret of a machine's member file, and uses it against etcd.
 * @module
 */
import assert from "node:assert/strict";
import { get } from "node:https";
import { connect, type TLSSocket } from "node:tls";
import { splitAddress } from "../../src/base/address.ts";
import { portsOf } from "../../src/cluster/machines/addresses.ts";
import { credentialsOf } from "../../src/cluster/machines/authority.ts";
import { unwrapSecret } from "../../src/cluster/machines/member-file.ts";
import { openKek } from "../../src/crypto/kek/open.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import type { Credentials } from "../../src/platform/crypto/x509.ts";
import { until } from "../../src/platform/testing/wait.ts";
import type { MemberFile } from "../../src/replica/api/machine-api.ts";

const etcdPortsOf = (machines: readonly string[]) =>
  machines.flatMap((address) => portsOf(address).slice(1)).map(splitAddress);

export class Thief {
  private readonly tls: Credentials & { rejectUnauthorized: false };
  private readonly sockets: TLSSocket[] = [];

  private constructor(tls: Credentials) {
    this.tls = { ...tls, rejectUnauthorized: false };
  }

  static async of(file: MemberFile, kekSpec: string): Promise<Thief> {
    const kek = await openKek(kekSpec);
    const secret = await unwrapSecret(file, [kek]).finally(() => kek.close());
    return new Thief(credentialsOf({ file, secret }, systemRandom));
  }

  /** @returns the HTTP status, or the code of the error. */
  private ask(at: { host: string; port: number }): Promise<string> {
    return new Promise((resolve) => {
      get({ ...at, ...this.tls, path: "/version", agent: false }, (response) =>
        resolve(String(response.resume().statusCode)),
      ).on("error", ({ code }: NodeJS.ErrnoException) => resolve(String(code)));
    });
  }

  /** Gets in on both of etcd's ports, and leaves a request unfinished on each. */
  async enter(machines: readonly string[]): Promise<void> {
    for (const at of etcdPortsOf(machines)) {
      await until(async () => (await this.ask(at)) === "200");
      const socket = connect({ ...at, ...this.tls }).on("error", () => {});
      socket.resume().unref().write("GET /version HTTP/1.1\r\n");
      this.sockets.push(socket);
    }
  }

  async requireShutOut(machines: readonly string[]): Promise<void> {
    for (const at of etcdPortsOf(machines))
      assert.match(await this.ask(at), /ALERT|ECONNRESET|EPIPE/, `${at.host}:${at.port} is open`);
    assert(
      this.sockets.every(({ destroyed }) => destroyed),
      "the thief is still connected",
    );
  }
}
