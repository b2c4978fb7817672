/**
 * Someone who has the secret of a machine's member file, and uses it against etcd.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { get, request } from "node:https";
import { type AddressInfo, createServer } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import { splitAddress } from "../../src/base/address.ts";
import { peerUrlOf, portsOf } from "../../src/cluster/machines/addresses.ts";
import { credentialsOf } from "../../src/cluster/machines/authority.ts";
import { unwrapSecret } from "../../src/cluster/machines/member-file.ts";
import { openKek } from "../../src/crypto/kek/open.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import type { Credentials } from "../../src/platform/crypto/x509.ts";
import { until } from "../../src/platform/testing/wait.ts";
import type { MemberFile } from "../../src/replica/api/machine-api.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";

const etcdPortsOf = (machines: readonly string[]) =>
  machines.flatMap((address) => portsOf(address).slice(1)).map(splitAddress);

/** `ConfChangeType` of raft.proto. */
const memberChanges = { update: 2, addLearner: 3 } as const;

export class Thief {
  private readonly tls: Credentials & { rejectUnauthorized: false };
  private readonly sockets: TLSSocket[] = [];
  private wasCalled = false;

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

  /** Sends a Raft proposal to a member's peer port, which bypasses the checks of etcd's API. */
  async changeMember(at: MemberFile, kind: keyof typeof memberChanges, id: bigint, urls: string[]) {
    const url = peerUrlOf(at.address);
    const options = { ...this.tls, agent: false };
    const isLearner = kind === "addLearner";
    const member = `{"id":${id},"peerURLs":${JSON.stringify(urls)},"isLearner":${isLearner}}`;
    const change = new MessageWriter().integer(2, memberChanges[kind]).wide(3, id);
    change.data(4, Buffer.from(member));
    const entry = new MessageWriter().integer(1, 1).message(4, change);
    const header = new MessageWriter().integer(1, 2).wide(2, BigInt(`0x${at.memberId}`));
    const proposal = Buffer.concat(header.message(7, entry).finish());
    await until(async () => {
      const [list] = await once(get(`${url}/members`, options), "response");
      if ((await list.toArray()).join("").includes(JSON.stringify(urls))) return true;
      const headers = {
        "x-etcd-cluster-id": list.headers["x-etcd-cluster-id"],
        "x-server-version": "3.6.0",
      };
      const sent = request(`${url}/raft`, { ...options, method: "POST", headers });
      const [reply] = await once(sent.end(proposal), "response");
      assert.equal(reply.resume().statusCode, 204);
      return false;
    });
  }

  /** Gives a member a second URL without TLS, at which the other members would call the thief. */
  async divert(file: MemberFile): Promise<void> {
    const server = createServer((socket) => {
      this.wasCalled = true;
      socket.destroy();
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    // This address leads to the loopback interface, but etcd takes it for that of another machine.
    const own = `http://0.0.0.0:${(server.address() as AddressInfo).port}`;
    const id = BigInt(`0x${file.memberId}`);
    await this.changeMember(file, "update", id, [peerUrlOf(file.address), own]);
  }

  async requireShutOut(machines: readonly string[]): Promise<void> {
    assert(!this.wasCalled, "etcd has connected to the thief without TLS");
    for (const at of etcdPortsOf(machines))
      assert.match(await this.ask(at), /ALERT|ECONNRESET|EPIPE/, `${at.host}:${at.port} is open`);
    assert(
      this.sockets.every(({ destroyed }) => destroyed),
      "the thief is still connected",
    );
  }
}
