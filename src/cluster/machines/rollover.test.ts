// Goal: wherever a replacement of the authority is interrupted, all machines can connect to each
// other, and its repetition shuts out every earlier authority.
// Method: the real steps and certificates on machines without processes, checked by TLS handshakes.
// @module-tag slow
import { X509Certificate } from "node:crypto";
import { duplexPair } from "node:stream";
import { connect, TLSSocket } from "node:tls";
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { LocalKek } from "../../crypto/kek/local.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import type { Credentials } from "../../platform/crypto/x509.ts";
import type { LocalMachine, MemberFile, NewAuthority } from "../../replica/api/machine-api.ts";
import { credentialsOf, withAuthority } from "./authority.ts";
import { unwrapSecret } from "./member-file.ts";
import { advanceRollover, rolloverCall } from "./rollover.ts";
import { predecessorsAfter, supersedes } from "./successor.ts";

const kek = new LocalKek(Buffer.alloc(32), nodePrimitives, systemRandom);
const peerKey = { purpose: "peer", state: "active", wrappedKeys: [{ kekId: kek.id }] };
const node = {
  random: systemRandom,
  keeper: { document: { keys: new Map([[1, peerKey]]) } },
  kekSet: { keks: [kek], configuredIds: [kek.id], openNamed: async () => kek, of: () => kek },
};

class Machine implements Omit<LocalMachine, "members" | "wrap" | "cleaner" | "searchEtcd"> {
  readonly address = "machine:6382";
  readonly nodeId = systemRandom.public(8).toString("hex");
  isMemberUp = true;
  isNodeUp = true;
  secret = Buffer.alloc(32, 1);
  file = { state: "member", address: this.address, etcdId: "ab".repeat(16) } as MemberFile;
  tls = credentialsOf(this, systemRandom);
  /** What etcd has read at its start. */
  trusted = this.tls.ca;

  async update(change: Partial<MemberFile>): Promise<void> {
    this.file = { ...this.file, ...change };
    this.tls = credentialsOf(this, systemRandom);
  }

  async adopt(next: NewAuthority): Promise<void> {
    const file = withAuthority(this, next, systemRandom);
    this.secret = Buffer.from(next.secret);
    await this.update(file);
  }

  async distrustFormer(): Promise<void> {
    await this.update({ rollover: { chain: "", ...this.file.rollover, trusted: "" } });
    this.trusted = this.tls.ca;
  }
}

function accepts(ca: string, { cert, key }: Credentials): Promise<boolean> {
  const [socket, other] = duplexPair();
  const server = new TLSSocket(other, { isServer: true, cert, key }).on("error", () => {});
  const client = connect({ socket, ca, servername: "machine" });
  return new Promise<boolean>((resolve) => {
    client.on("secureConnect", () => resolve(true)).on("error", () => resolve(false));
  }).finally(() => [client.destroy(), server.destroy()]);
}

const stops = (one: Machine, other: Machine) =>
  supersedes(new X509Certificate(one.tls.cert), other);

class Cluster {
  readonly machines = [1, 2, 3].map(() => new Machine());
  /** Every call so far, which the network may deliver again. */
  readonly sent: (() => Promise<unknown>)[] = [];

  step(serialMin: number, machines = this.machines) {
    const atNode = ({ nodeId }: Machine, _call: unknown, step: never) => {
      const machine = this.machines.find((one) => one.nodeId === nodeId);
      const context = { node: { ...node, cluster: { machine } } } as never;
      const run = () => rolloverCall.run(context, step, new AbortController().signal);
      this.sent.push(run);
      return run();
    };
    return advanceRollover({ atNode } as never, machines, serialMin);
  }

  /** Each machine must accept the others, whether or not it has restarted just now. */
  async expectConnected(): Promise<void> {
    for (const one of this.machines)
      for (const other of this.machines) {
        for (const ca of new Set([one.trusted, one.tls.ca]))
          expect(await accepts(ca, other.tls)).toBe(true);
        expect(stops(one, other)).toBe(false);
      }
  }

  async expectLockout(afterStep = async () => {}): Promise<void> {
    const stolen = [new Machine(), ...this.machines].map((one) => ({ ...one }) as Machine);
    const { serial } = await this.step(0);
    while (!(await this.step(serial + 1)).isDone) await afterStep();
    await this.expectConnected();
    for (const one of this.machines) {
      expect(one.file.rollover).toBeUndefined();
      expect(await unwrapSecret(one.file, [kek])).toEqual(one.secret);
      for (const { tls } of stolen) expect(await accepts(one.trusted, tls)).toBe(false);
      expect(stops(one, stolen[0])).toBe(true);
    }
  }
}

const slow = { tags: "slow" };

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])(
  "rollover: an interruption after step %i",
  slow,
  async (n) => {
    const cluster = new Cluster();
    for (let steps = 0; steps < n; steps++) expect((await cluster.step(1)).isDone).toBe(false);
    await cluster.expectConnected();
    for (const { file, secret } of cluster.machines) {
      const survivor = Object.assign(new Machine(), { secret: Buffer.alloc(32, 9) });
      await survivor.update({ predecessors: predecessorsAfter({ file, secret }, survivor.secret) });
      for (const lost of cluster.machines) expect(stops(survivor, lost)).toBe(true);
    }
    cluster.machines.reverse();
    await cluster.expectLockout();
  },
);

test("rollover: concurrent lockouts agree, and late calls change nothing", slow, async () => {
  const cluster = new Cluster();
  const { machines } = cluster;
  await Promise.all([cluster.step(1), cluster.step(1, machines.toReversed())]);
  expect(new Set(machines.map(({ secret }) => secret.toString("hex"))).size).toBe(3);
  await cluster.expectLockout(async () => {
    const before = machines.map(({ file }) => file);
    for (const again of cluster.sent) await again();
    expect(machines.map(({ file }) => file)).toEqual(before);
    await cluster.expectConnected();
  });
});

test.each([
  [{ isMemberUp: false, isNodeUp: false }, "cluster remove machine:6382"],
  [{ isMemberUp: false }, "waiting for its etcd member"],
  [{ isNodeUp: false }, "waiting for its node"],
])("rollover: no step is taken beside a machine with %j", async (change, advice) => {
  const cluster = new Cluster();
  Object.assign(cluster.machines[2], change);
  await expect(cluster.step(1)).rejects.toThrow(advice);
  expect(cluster.machines[0].file.serial).toBeUndefined();
});

test("rollover: a secret that could not be stored is zeroed", async () => {
  const cluster = new Cluster();
  const secrets: Buffer[] = [];
  for (const machine of cluster.machines) {
    machine.adopt = async ({ secret }) => {
      secrets.push(secret);
      throw new StrongroomError("DATA_DIR_UNUSABLE");
    };
    await expect(cluster.step(1)).rejects.toThrow(machine.nodeId);
    machine.adopt = Machine.prototype.adopt;
    await cluster.step(1);
  }
  expect(Buffer.concat(secrets)).toEqual(Buffer.alloc(96));
});
