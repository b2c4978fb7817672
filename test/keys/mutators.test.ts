// Goal: after a kill at any moment of any key change, the next start serves, no acknowledged write
// is lost, the repeated request returns the same result or completes the change, and all data can
// be decrypted.
// Method: run a node as its own process with random writers and an oracle, and kill it at moments
// that are spread over the usual duration of each change. STRONGROOM_MUTATOR selects a single
// change.

import { randomBytes } from "node:crypto";
import { afterAll, expect, test } from "vitest";
import { whyNotReady } from "../../scripts/cluster/ready.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { runSeed, sized } from "../../src/platform/testing/sized.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import {
  type AdminClient,
  connectAdmin,
  type Done,
  findNode,
} from "../../src/servers/admin/client.ts";
import { spoilLog } from "../support/halting.ts";
import { inClear, restart } from "../support/in-clear.ts";
import { enter, type Ledger } from "../support/ledger.ts";
import { cutovers, kekFlags, type Mutator, mutators, type Step } from "../support/mutators.ts";
import { Server, stateDir } from "../support/server.ts";
import { checkUnits, Dice, Writer } from "../support/writers.ts";

const moments = sized(1, 8);
const seed = runSeed();
const only = process.env.STRONGROOM_MUTATOR ?? "";
const limit = 120_000 + moments * 240_000;
const disk = new NodeDisk();
const logFileBytes = 512 << 10;
const restless = ["--cache-bytes", "8mb", "--segment-bytes", "1mb", "--log-file-bytes", "512kb"];
const beyond = 1.3;
const usualMsMin = 15;
/** Assumed duration of a change that was not measured yet. */
const usualMs = 50;
/** Rounds with all changes in one directory. After more rounds, it has too many keys. */
const roundsMax = 4;

const servers: Server[] = [];
afterAll(async () => {
  for (const server of servers) await server.kill();
});

/** Counts kills that came too late, before the change began, or before it was complete. */
interface Tally {
  answered: number;
  landed: number;
  repeated: number;
  refused: number;
  ms: number;
}

/** A data directory that survives many kills. */
class Incarnations {
  readonly server: Server;
  readonly writers: Writer[];
  private readonly tallies: Map<string, Tally>;
  private readonly dice: Dice;
  private readonly ledger: Ledger = new Map();
  private over = false;
  private load: Promise<unknown> = Promise.resolve();
  private lastMs = usualMs;

  constructor(flags: readonly string[], tallies: Map<string, Tally>, number = 0) {
    this.tallies = tallies;
    this.dice = new Dice(seed + number * 101);
    this.server = new Server({ flags });
    servers.push(this.server);
    this.writers = [0, 1].map((at) => new Writer(number * 2 + at, seed + at));
  }

  admin(): AdminClient {
    return connectAdmin(findNode(disk, stateDir, this.server.dataDir));
  }

  async write(): Promise<void> {
    this.over = false;
    const clients = await Promise.all(this.writers.map(() => this.server.client()));
    const running = this.writers.map((writer, at) => writer.run(clients[at]!, () => this.over));
    this.load = Promise.all(running);
  }

  async settle(): Promise<void> {
    this.over = true;
    await this.load;
    expect(this.writers.flatMap(({ wrong }) => wrong)).toEqual([]);
  }

  async kill(): Promise<void> {
    await this.server.kill();
    await this.settle();
    expect(enter(this.ledger, this.server.dataDir, this.server.kek).repeated).toEqual([]);
  }

  async restart(): Promise<void> {
    await restart(this.server);
    await this.check();
  }

  async check(): Promise<void> {
    const client = await this.server.client();
    expect(await checkUnits(client, this.writers)).toEqual([]);
    client.close();
  }

  tally(name: string): Tally {
    const known = this.tallies.get(name) ?? {
      answered: 0,
      landed: 0,
      repeated: 0,
      refused: 0,
      ms: 0,
    };
    this.tallies.set(name, known);
    return known;
  }

  /** A random moment in the n-th part of the change's usual duration, or else the last change's. */
  moment(name: string, nth: number): number {
    const usual = Math.max(usualMsMin, this.tally(name).ms || this.lastMs) * beyond;
    return (usual * (nth + this.dice.below(1000) / 1000)) / moments;
  }

  measured(name: string, ms: number): void {
    const tally = this.tally(name);
    this.lastMs = ms;
    tally.ms = tally.ms === 0 ? ms : tally.ms * 0.7 + ms * 0.3;
  }

  /**
   * Sends the request and kills the node.
   * @returns the response if it arrived before the kill.
   */
  async killed(name: string, step: Step, request: string, nth: number): Promise<Done | null> {
    const begun = performance.now();
    const asked = step.ask(this.admin(), request).then(
      (done) => {
        this.measured(name, performance.now() - begun);
        return done;
      },
      (error: { code?: string }) => error.code ?? String(error),
    );
    await pause(this.moment(name, nth));
    await this.kill();
    const answer = await asked;
    if (typeof answer !== "string") return answer;
    const lost = [
      "ADMIN_OUTCOME_UNKNOWN",
      "ADMIN_NOT_RUNNING",
      step.refusal ?? "ADMIN_NOT_RUNNING",
    ];
    expect(lost).toContain(answer);
    return null;
  }

  /** Repeats the request. It must return the first result, or complete the change now. */
  async repeated(name: string, step: Step, request: string, first: Done | null): Promise<void> {
    const client = this.admin();
    const tally = this.tally(name);
    const begun = performance.now();
    let again: Done | null = null;
    try {
      again = await step.ask(client, request);
    } catch (error) {
      expect([step.refusal]).toContain((error as { code?: string }).code);
      tally.refused++;
    }
    if (first !== null) tally.answered++;
    else if (again?.changed === true) tally.repeated++;
    else if (again !== null) tally.landed++;
    if (again?.changed === true) this.measured(name, performance.now() - begun);
    if (first !== null && again !== null) {
      expect(again.appliedIndex).toBe(first.appliedIndex);
      expect(again.changed).toBe(false);
    }
    await step.check(client);
    if (again !== null)
      expect((await step.ask(client, request)).appliedIndex).toBe(again.appliedIndex);
  }

  async verified(): Promise<void> {
    let clean = false;
    for await (const progress of this.admin().verify({ bytesPerSecond: 0 })) {
      expect(progress.findings).toEqual([]);
      ({ clean } = progress);
    }
    expect(clean).toBe(true);
  }

  /** @throws with the name of the change and the output of the node. */
  async trial(mutator: Mutator, nth: number): Promise<void> {
    await this.once(mutator, nth).catch((error: Error) => {
      const said = this.server.process?.output.slice(-2000) ?? "";
      throw new Error(`${mutator.name}, ${nth}: ${error.message}\n${said}`, { cause: error });
    });
  }

  private async once({ name, prepare }: Mutator, nth: number): Promise<void> {
    await this.write();
    const step = await prepare(this.admin(), this.server);
    const request = randomBytes(16).toString("hex");
    const first = await this.killed(name, step, request, nth);
    await this.restart();
    await this.repeated(name, step, request, first);
    await this.verified();
  }

  async end(): Promise<void> {
    await this.settle();
    expect((await this.server.stop()).status).toBe(0);
    expect(enter(this.ledger, this.server.dataDir, this.server.kek).repeated).toEqual([]);
    const verified = await this.server.run("verify", "--kek", this.server.spec);
    expect(verified.output).toMatch(/no corruption found/);
  }
}

function printTallies(tallies: ReadonlyMap<string, Tally>): void {
  for (const [name, { answered, landed, repeated, refused, ms }] of tallies)
    console.log(
      `${name}: ${answered} answered before the kill, ${landed} done and not answered, ` +
        `${repeated} done by the repetition, ${refused} rightly refused; ${ms.toFixed(0)} ms`,
    );
}

const chosen = (all: readonly Mutator[]): Mutator[] =>
  all.filter(({ name }) => name.includes(only));

test(`mutators: kill -9 in each change of an encrypted node (seed ${seed})`, {
  timeout: limit,
}, async () => {
  const tallies = new Map<string, Tally>();
  for (let from = 0; from < moments; from += roundsMax) {
    const incarnations = new Incarnations(restless, tallies, from);
    incarnations.server.flags = [...restless, ...kekFlags(incarnations.server)];
    await incarnations.server.start();
    for (let nth = from; nth < Math.min(moments, from + roundsMax); nth++)
      for (const mutator of chosen(mutators)) await incarnations.trial(mutator, nth);
    await incarnations.end();
  }
  printTallies(tallies);
});

test(`mutators: kill -9 in each step to encryption (seed ${seed})`, {
  timeout: limit,
}, async () => {
  const tallies = new Map<string, Tally>();
  for (let nth = 0; nth < moments; nth++) {
    const incarnations = new Incarnations([...inClear, ...restless], tallies, nth);
    await incarnations.server.start();
    for (const mutator of chosen(cutovers)) await incarnations.trial(mutator, nth);
    await incarnations.end();
  }
  printTallies(tallies);
});

/** Starts a node that may be halted afterwards. */
async function startHalted({ server }: Incarnations): Promise<AdminClient> {
  await server.startImpaired();
  return connectAdmin(findNode(disk, stateDir, server.dataDir));
}

test(`mutators: kill -9 in the skip of an entry (seed ${seed})`, { timeout: limit }, async () => {
  const tallies = new Map<string, Tally>();
  const incarnations = new Incarnations(restless, tallies);
  await incarnations.server.start();
  for (let nth = 0; nth < moments; nth++) {
    await incarnations.write();
    await pause(100);
    await incarnations.kill();
    const index = await spoilLog(incarnations.server.dataDir, logFileBytes);
    const halted = await startHalted(incarnations);
    expect((await halted.status()).keyring.state).toBe("halted");
    expect(await whyNotReady([incarnations.server])).toContain("halted");
    const step: Step = {
      ask: (to, request) =>
        to.skipEntry({ index, reason: "spoiled by a test", requestId: request }),
      check: async (from) => {
        const skips = (await from.getKeyHistory()).events.filter(({ kind }) => kind === "skip");
        const of = skips.filter(({ detail }) => detail.startsWith(`entry ${index}:`));
        const serving = (await from.status()).keyring.state === "serving";
        expect(of).toHaveLength(serving ? 1 : 0);
      },
    };
    const request = randomBytes(16).toString("hex");
    const first = await incarnations.killed("skip", step, request, nth);
    await startHalted(incarnations);
    await incarnations.repeated("skip", step, request, first);
    if ((await incarnations.admin().status()).keyring.state === "halted") {
      await incarnations.kill();
      await incarnations.server.start();
      expect((await step.ask(incarnations.admin(), request)).changed).toBe(false);
      await step.check(incarnations.admin());
    }
    await incarnations.check();
    await incarnations.verified();
  }
  await incarnations.end();
  printTallies(tallies);
});
