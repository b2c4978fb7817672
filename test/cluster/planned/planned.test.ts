// Goal: planned operations cause no error and close no connection, apart from those of a node that
// stops. Exactly the acknowledged writes take effect, and every element reaches one consumer.
// Method: three machines with TLS, an ACL user and a backup, and an application on each of them.
// Each test leaves the cluster to the next. `npm run test:long` has 100 handovers and 30 restarts.
// @module-tag salvage
// @module-tag openssl

import { copyFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { thisBuild } from "../../../src/base/feature-level.ts";
import { openNode } from "../../../src/node/open.ts";
import { smallOptions } from "../../../src/node/testing/harness.ts";
import { issueCertificate, makeCertificate } from "../../../src/platform/testing/certificate.ts";
import { sized } from "../../../src/platform/testing/sized.ts";
import { until } from "../../../src/platform/testing/wait.ts";
import { MessageCheck } from "../../../src/servers/redis/testing/message-check.ts";
import { Machine, newKek } from "../../support/machines.ts";
import { untilReady } from "../../support/program.ts";
import { Client } from "../../support/resp.ts";
import { temporaryFolder } from "../../support/server.ts";
import { Application, login, ports, type Setup, servername } from "./application.ts";
import { Ledger } from "./workloads.ts";

const [certificate, renewed] = [1, 2].map(() => makeCertificate(temporaryFolder(), servername));
const authority = makeCertificate(temporaryFolder());
const identity = issueCertificate(authority, `/CN=${login.username}`);
const settings = {
  kek: [newKek()],
  backup: temporaryFolder(),
  "tls-cert": certificate.caFile,
  "tls-key": certificate.keyFile,
  "tls-ca": authority.caFile,
  "tls-auth-clients": "optional",
  "tls-auth-clients-user": "CN",
  ...ports,
};
const ledger = new Ledger();
const applications = new Map<Machine, Application>();
const machines = (): Machine[] => [...applications.keys()];
/** The applications again. One that starts takes the place of one that has stopped. */
const places: Application[] = [];
let messages: MessageCheck | null = null;
let setup: Setup;
let queueUrl = "";

async function operate(machine: Machine, command: string): Promise<string> {
  const { status, output } = await machine.run(...command.split(" "));
  expect(status, output).toBe(0);
  return output;
}

async function startApplication(machine: Machine): Promise<void> {
  const application = new Application(machine.host, setup);
  applications.set(machine, application);
  await untilReady(...machines());
  await application.start(queueUrl);
  const free = places.findIndex(({ isStopping }) => isStopping);
  places[free < 0 ? places.length : free] = application;
}

function checkMessages(): MessageCheck {
  return new MessageCheck({
    channel: `app-news:${Math.round(performance.now())}`,
    nodeCount: places.length,
    connect: (node) => places[node].connectPlain(),
    disturbed: (node, what) => places[node].report("messages", what),
    pauseMs: () => sized(60, 20),
  });
}

/** @param stop - Resolves when the machine has stopped. Its application runs until then. */
async function stopping(machine: Machine, stop: () => Promise<unknown>): Promise<void> {
  const application = applications.get(machine) as Application;
  application.isStopping = true;
  await stop();
  await application.stopWriting();
  application.close();
  applications.delete(machine);
}

async function expectUndisturbed(ignored = ""): Promise<void> {
  const checks = [...applications.values()].map((one) => one.watchProgress());
  const waiting = () => checks.flatMap((check) => check()).filter((name) => name !== ignored);
  await until(
    () => waiting().length === 0,
    () => `${waiting()} ${setup.disturbances}`,
  );
  expect(setup.disturbances.splice(0)).toEqual([]);
}

async function changingLeader(operation: () => Promise<unknown>): Promise<void> {
  await operation();
  await expectUndisturbed("idleWaits");
}

async function leader(): Promise<Machine> {
  const { members } = await machines()[0].admin.getCluster({ runningOnly: true });
  const address = members.find(({ leads }) => leads)?.peerAddress;
  return machines().find((one) => one.address === address) as Machine;
}

const first = new Machine(settings);

beforeAll(async () => {
  const { dataDir, stateDir } = first;
  const build = { ...thisBuild, initialLevel: thisBuild.levelMax - 1 };
  await (
    await openNode({ ...smallOptions, dataDir, stateDir, keks: settings.kek }, { build })
  ).close();
  await untilReady(first.start("serve", "--bind", first.host));
  const rules = "on ~app* ~sqs:* &* +@all -@dangerous +info +sqs".split(" ");
  await first.call("ACL", "SETUSER", login.username, `>${login.password}`, ...rules);
  await first.call("XGROUP", "CREATE", "app:stream", "workers", "$", "MKSTREAM");
  const accessKey = JSON.parse(await operate(first, "access-keys create app --json"));
  setup = { ledger, disturbances: [], ca: [certificate.cert, renewed.cert], identity, accessKey };
  const { sqs } = new Application(first.host, setup);
  await sqs.createQueue({ QueueName: "jobs-empty" });
  queueUrl = String((await sqs.createQueue({ QueueName: "jobs" })).QueueUrl);
  sqs.destroy();
});

afterAll(async () => {
  await messages?.stop();
  for (const application of applications.values()) application.close();
  await Promise.all(machines().map((one) => one.kill()));
});

test("planned: a single node stops, and two machines join it", async () => {
  await startApplication(first);
  await expectUndisturbed("idleWaits");
  await stopping(first, () => first.stop());
  await first.init().says();
  await startApplication(first);
  const token = await first.token();
  const others = [1, 2].map(() => new Machine(settings).join(token));
  await Promise.all(others.map((one) => one.says()));
  for (const one of others) await startApplication(one);
  await until(() => machines().every(({ file }) => file.voters.length === 3));
  messages = checkMessages();
  await expectUndisturbed();
});

test("planned: handovers", async () => {
  for (let turn = 0; turn < sized(4, 100); turn++) {
    const former = await leader();
    const successor = machines().filter((one) => one !== former)[turn % 2];
    await changingLeader(() => successor.call("CLUSTER", "FAILOVER"));
    expect(await leader()).toBe(successor);
  }
  await expectUndisturbed();
});

/** Writes keys that the applications do not use. They are the only ones with a time to live. */
async function writeVolatileKeys(lifetimeMs: number): Promise<void> {
  const script = "for n = 1, 5000 do redis.call('SET', ARGV[1] .. n, ARGV[2], 'PX', ARGV[3]) end";
  for (let part = 0; part < 3; part++) {
    const prefix = `volatile:${performance.now()}:`;
    await first.call("EVAL", script, "0", prefix, "v".repeat(500), String(lifetimeMs));
  }
}

async function startEviction(): Promise<void> {
  const used = /used_memory:(\d+)/.exec(await first.call("INFO", "memory"))?.[1];
  await writeVolatileKeys(600_000);
  const limit = String(Number(used) + 3_000_000);
  await first.call("CONFIG", "SET", "maxmemory-policy", "volatile-lru", "maxmemory", limit);
}

async function startRedrive(): Promise<void> {
  const { sqs } = applications.get(first) as Application;
  const name = `jobs-${Math.round(performance.now())}`;
  const create = async (QueueName: string) => {
    const { QueueUrl } = await sqs.createQueue({ QueueName });
    const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["QueueArn"] });
    return { QueueUrl, arn: Attributes?.QueueArn };
  };
  const dead = await create(`${name}-dead`);
  const source = await create(name);
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 1 });
  await sqs.setQueueAttributes({ QueueUrl: source.QueueUrl, Attributes: { RedrivePolicy } });
  const Entries = Array.from({ length: 10 }, (_, n) => ({ Id: `m${n}`, MessageBody: "job" }));
  const send = () => sqs.sendMessageBatch({ QueueUrl: dead.QueueUrl, Entries });
  await Promise.all(Array.from({ length: 50 }, send));
  await sqs.startMessageMoveTask({ SourceArn: dead.arn, DestinationArn: source.arn });
}

test.for([
  ["keys expire", () => writeVolatileKeys(1)],
  ["keys are evicted", startEviction],
  ["messages are moved between queues", startRedrive],
] as const)("planned: handovers while %s", async ([, start]) => {
  for (let turn = 0; turn < sized(1, 20); turn++) {
    const former = await leader();
    await start();
    const successor = machines().filter((one) => one !== former)[turn % 2];
    await changingLeader(() => successor.call("CLUSTER", "FAILOVER"));
    await first.call("CONFIG", "SET", "maxmemory", "0");
  }
  await expectUndisturbed();
});

test.each(["upgrade", "keys rotate storage", "keys rotate log", "keys rotate peer"])(
  "planned: %s",
  async (command) => {
    await operate(first, command);
    await expectUndisturbed("idleWaits");
  },
);

test("planned: a certificate stops working on every node once its user is disabled", async () => {
  const own = { ...issueCertificate(authority, "/CN=guest"), ca: certificate.cert, servername };
  for (const [state, reply] of [
    ["on", /^NOPERM User guest/],
    ["off", /^NOAUTH/],
  ] as const) {
    await first.call("ACL", "SETUSER", "guest", state);
    for (const { host } of machines()) {
      const write = async () => {
        const client = await Client.open({ host, port: ports["tls-port"], ...own });
        return client
          .call("SET", "a", "1")
          .catch(({ message }) => message)
          .finally(() => client.close());
      };
      await expect.poll(write).toMatch(reply);
    }
  }
});

test("planned: new certificates", async () => {
  copyFileSync(renewed.caFile, certificate.caFile);
  copyFileSync(renewed.keyFile, certificate.keyFile);
  for (const { process, host } of machines()) {
    process.signal("SIGHUP");
    const to = { host, port: ports["tls-port"], ca: renewed.cert, servername };
    await expect.poll(async () => (await Client.open(to)).close()).toBeUndefined();
  }
  await expectUndisturbed("idleWaits");
});

test("planned: rolling restarts", async () => {
  for (let round = 0; round < sized(1, 10); round++)
    for (const machine of machines())
      await changingLeader(async () => {
        await stopping(machine, () => machine.stop());
        await startApplication(machine.start("serve"));
      });
});

test("planned: the leader's machine is replaced", async () => {
  const former = await leader();
  const successor = new Machine(settings).join(await former.token(), "--replace", former.host);
  await changingLeader(async () => {
    await stopping(former, () => Promise.all([successor.says(), former.process.ended]));
    await startApplication(successor);
  });
  await expectUndisturbed();
});

test("planned: all subscribers have seen one order of messages, without a gap", async () => {
  expect(await messages?.stop()).toEqual([]);
  expect(messages?.counts.reads).toBeGreaterThan(100);
});

test("planned: exactly the acknowledged operations have taken effect", async () => {
  await Promise.all([...applications.values()].map((one) => one.stopWriting()));
  const { counters, added, taken } = ledger;
  expect(await machines()[0].call("MGET", ...counters.keys())).toBe([...counters.values()].join());
  for (const kind of ["list", "zset", "stream", "sqs"] as const) {
    const differing = () => [...new Set(added[kind]).symmetricDifference(new Set(taken[kind]))];
    await expect.poll(differing, { message: kind }).toEqual([]);
    expect(taken[kind].length, kind).toBe(added[kind].length);
    expect(added[kind].length, kind).toBeGreaterThan(10);
  }
  expect(setup.disturbances).toEqual([]);
});

test("planned: the same holds for messages while nothing is written", async () => {
  const quiet = checkMessages();
  messages = Object.assign(quiet, { writes: false });
  for (let turn = 0; turn < sized(2, 30); turn++) {
    const former = await leader();
    await machines()
      .filter((one) => one !== former)
      [turn % 2].call("CLUSTER", "FAILOVER");
    const { received } = quiet.counts;
    await until(() => quiet.counts.received > received + 30 || setup.disturbances.length > 0);
  }
  expect([...(await quiet.stop()), ...setup.disturbances]).toEqual([]);
});
