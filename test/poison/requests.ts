/**
 * Supervised nodes of the test build, and the ways in which a client makes them fail.
 * @module
 */

import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import type { EtcdCluster } from "../support/etcd.ts";
import { defaultFailureTimeout, untilReady } from "../support/program.ts";
import { sqsAt } from "../support/queues.ts";
import { Client, type Reply } from "../support/resp.ts";
import { resultsFolder } from "../support/results.ts";
import { freePort, root, Server } from "../support/server.ts";

/** The maximum number of restarts that each fault may cost one node. */
export const restartsMax = { exception: 1, overrun: 1, loop: 1, oom: 2, segfault: 2 } as const;
type Fault = keyof typeof restartsMax;

/** A bundle needs a third of the CPU time to start. It must be two levels below package.json. */
const bundle = join(resultsFolder, `bundle-${process.pid}`);
execFileSync(process.execPath, ["scripts/bundle.ts", bundle, "test/poison/program.ts"], {
  cwd: root,
});
afterAll(() => rmSync(bundle, { recursive: true }));

export class TestBuild extends Server {
  sqsPort = 0;

  constructor(kek?: string, environment: Record<string, string> = {}) {
    super({
      program: join(bundle, "program.js"),
      prefix: ["sh", join(root, "scripts/supervise.sh")],
      environment,
      ...(kek === undefined ? {} : { kek }),
    });
  }

  /** With a hundredth of the budget, the watchdog waits for 5 s. */
  async startWith(...flags: string[]): Promise<this> {
    this.sqsPort = await freePort();
    this.flags = ["--work-budget", "21000000", "--sqs-port", `${this.sqsPort}`, ...flags];
    return this.start();
  }

  get output(): string {
    return this.process?.output ?? "";
  }

  get restarts(): number {
    return this.output.split("starting it again").length - 1;
  }

  /** Sends a command on a new connection until the node gives a reply that is not an error. */
  async eventually(...words: string[]): Promise<Reply> {
    for (;;) {
      if (this.process?.alive !== true) throw new Error(this.output);
      try {
        const client = await this.client();
        return await client.call(...words).finally(() => client.close());
      } catch {
        await pause(50);
      }
    }
  }
}

export async function startThree(etcd: EtcdCluster): Promise<TestBuild[]> {
  const first = new TestBuild();
  const nodes = [first, new TestBuild(first.kek), new TestBuild(first.kek)];
  const join = async (node: TestBuild): Promise<TestBuild> =>
    node.startWith(
      "--etcd",
      etcd.endpoints[0],
      "--peer-port",
      `${await freePort()}`,
      "--founders",
      "3",
      `--failure-timeout=${defaultFailureTimeout}`,
    );
  await Promise.all(nodes.map(join));
  await untilReady(...nodes);
  return nodes;
}

export const isAnswered = (reply: Promise<unknown>): Promise<boolean> =>
  reply.then(
    () => true,
    () => false,
  );

async function pipeline(node: TestBuild, commands: string[][]): Promise<boolean> {
  const client = await Client.open({ port: node.port });
  const answers = await Promise.all(client.sendAll(commands).map(isAnswered));
  client.close();
  return answers.at(-1) === true;
}

interface Request {
  /** The command that the node blames. */
  readonly command: string;
  /** @returns true if the failing request received a reply. It writes only the key `lost`. */
  send(node: TestBuild, fault: Fault): Promise<boolean>;
}

export const requests = {
  command: {
    command: "poison",
    send: (node, fault) => pipeline(node, [["POISON", "lost", fault]]),
  },
  transaction: {
    command: "poison",
    send: (node, fault) =>
      pipeline(node, [["MULTI"], ["HSET", "lost", "a", "b"], ["POISON", "lost", fault], ["EXEC"]]),
  },
  script: {
    command: "eval",
    send: (node, fault) =>
      pipeline(node, [["EVAL", "return redis.pcall('poison', 'lost', ARGV[1])", "0", fault]]),
  },
  waiter: {
    command: "blpop",
    async send(node, fault) {
      const popped = pipeline(node, [["BLPOP", `poison-${fault}`, "0"]]);
      await until(async () => /blocked_clients:1/.test(`${await node.eventually("INFO")}`));
      const pushed = pipeline(node, [["RPUSH", `poison-${fault}`, "x"]]);
      return (await Promise.all([popped, pushed])).includes(true);
    },
  },
  sqs: {
    command: "queuesend",
    async send(node, fault) {
      const sqs = sqsAt(node.sqsPort);
      const { QueueUrl } = await sqs.createQueue({ QueueName: "jobs" });
      const sent = sqs.sendMessage({ QueueUrl, MessageBody: `poison-${fault}` });
      return isAnswered(sent).finally(() => sqs.destroy());
    },
  },
} as const satisfies Record<string, Request>;

type Place = keyof typeof requests;

/** Each fault in each place. */
export const allCases = Object.keys(restartsMax).flatMap((fault) =>
  Object.keys(requests).map((place) => [fault, place] as [Fault, Place]),
);
