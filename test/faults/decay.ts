/**
 * Corrupts the files of one node at a time, and checks that the corruption heals and reaches no
 * other node. An operator acts only where docs/operations/troubleshooting.md requires one, and only
 * after the node has asked for it.
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Choices } from "../differential/random.ts";
import type { FaultCluster } from "./cluster.ts";
import { type Flip, filesBelow, flipBit, holds } from "./flips.ts";
import { ask } from "./healing.ts";
import type { LinkState, Network } from "./network.ts";
import { groups, hasOwnEtcd, nodes } from "./options.ts";
import { nodeStates } from "./states.ts";

/** The rest of a round, and the time that a busy machine needs afterwards. */
const healedMsMax = 270_000;
const pollMs = 500;
/** Long enough for a repair to begin, or to give up on its sender. */
const repairStepMsMax = 60_000;
/** The time for which the intruders then meet a node with an empty store. */
const emptyMs = 15_000;

const segment = /\/store\/\d+\.segment$/;
const manifest = /\/store\/MANIFEST$/;
const keyringFile = /\/keys\.json$/;
const databaseRecord = /\/data\.json$/;
const memberFile = /\/member\.json$/;
/** A bit must leave these files. In any other, it may stay if it does no harm. */
const verified = [segment, manifest, keyringFile];
/** Links to the store's files, etcd's own files, and files of zeros. */
const exempt = /\/(snapshot|member-[^/]+)\/|\/(reserve|filler)$/;

interface Target {
  /** `others` is one file of each remaining kind. */
  readonly files: RegExp | "others";
  /** True if the node is killed first, and so meets the corruption at its start. */
  readonly isOff: boolean;
}

/** They take turns, so that a long run has all of them. */
const targets: readonly Target[] = [
  { files: segment, isOff: false },
  { files: "others", isOff: true },
  { files: manifest, isOff: true },
  { files: keyringFile, isOff: true },
  { files: segment, isOff: true },
  { files: databaseRecord, isOff: true },
  { files: manifest, isOff: false },
  { files: keyringFile, isOff: false },
  ...(hasOwnEtcd ? [{ files: memberFile, isOff: true }] : []),
  { files: segment, isOff: false },
];

const isAny = (kinds: readonly RegExp[], path: string): boolean =>
  kinds.some((kind) => kind.test(path));

async function waitFor(isDone: () => boolean): Promise<void> {
  const endMs = performance.now() + repairStepMsMax;
  while (!isDone() && performance.now() < endMs) await delay(5);
}

export class Decay {
  /** What went wrong. */
  readonly wrong: string[] = [];
  private readonly cluster: FaultCluster;
  private readonly network: Network;
  private readonly choices: Choices;
  private readonly note: (text: string) => void;
  /** The nodes whose store was corrupted earlier, and that may therefore ask for a new disk. */
  private readonly repaired = new Set<string>();
  /** How much of each node's log has been read. */
  private readonly logBytes = new Map<string, number>();
  private turns = 0;

  constructor(
    cluster: FaultCluster,
    network: Network,
    choices: Choices,
    note: (text: string) => void,
  ) {
    this.cluster = cluster;
    this.network = network;
    this.choices = choices;
    this.note = note;
  }

  /** Corrupts the next kind of file. No disk may be replaced until this has resolved. */
  async strike(): Promise<void> {
    if (this.wrong.length > 0 || !nodes.every((one) => this.hasStore(one))) return;
    const name = this.choices.of(nodes);
    const { files, isOff } = targets[this.turns++ % targets.length];
    const start = isOff ? await this.cluster.switchOff(name) : null;
    const flips = this.flip(name, files, isOff ? "killed, and " : "");
    start?.();
    await this.heal(name, flips);
  }

  /**
   * Lets an empty node ask a corrupted follower for a snapshot. There must be no other faults,
   * because an empty node accepts a corrupted store while the intact one is unavailable.
   */
  async strikeBeforeSnapshot(): Promise<void> {
    const { cluster } = this;
    const [sender, receiver] = await this.followers();
    this.note(`${receiver}: data directory emptied, so that it needs a snapshot`);
    await this.whileOff(receiver, () => cluster.wipeData(receiver));
    // The sender's scrubber would find an earlier flip while the receiver is starting.
    const keys = join(cluster.dataDir(receiver), "encryption");
    const endMs = performance.now() + healedMsMax;
    while (!existsSync(keys) && performance.now() < endMs) await delay(5);
    await this.heal(sender, this.flip(sender, segment));
  }

  /** Cuts a follower off from the other nodes once its repair has deleted its store. */
  async interruptRepair(): Promise<void> {
    const name = (await this.followers()).find((one) => !this.repaired.has(one));
    if (name === undefined) return;
    const setLinks = (state: LinkState): void => {
      for (const other of nodes) if (other !== name) this.network.link(other, name, state);
    };
    const isCopying = (): boolean => existsSync(join(this.cluster.dataDir(name), "incoming"));
    setLinks({ delayMs: 100 });
    const flips: Flip[] = [];
    // A bit in a dead record heals by a compaction instead.
    for (let attempt = 0; attempt < 5 && !isCopying(); attempt++) {
      flips.push(...this.flip(name, segment));
      await waitFor(() => isCopying() || !flips.some((flip) => holds(flip, flip.path)));
    }
    this.note(`${name}: cut off ${isCopying() ? "during" : "without"} a repair`);
    setLinks({ lossPercent: 100 });
    await waitFor(() => !isCopying());
    await delay(emptyMs);
    setLinks({});
    await this.heal(name, flips);
  }

  /** The followers of a random group. */
  private async followers(): Promise<string[]> {
    const group = this.choices.of(groups);
    const roles = await Promise.all(group.map((one) => ask(this.network.address(one), ["ROLE"])));
    return group.filter((_, n) => !String(roles[n]).startsWith("master"));
  }

  private flip(name: string, files: Target["files"], prefix = ""): Flip[] {
    const { cluster, choices } = this;
    // Earlier lines may be about the last corruption.
    for (const one of nodes) this.newLines(one);
    const named = [...verified, databaseRecord, memberFile];
    const paths = [cluster.disk(name), cluster.stateDir(name)]
      .flatMap(filesBelow)
      .filter((path) => !exempt.test(path))
      .filter((path) => (files === "others" ? !isAny(named, path) : files.test(path)));
    const kinds = Map.groupBy(paths, (path) => path.replace(/\d{10}\./, ""));
    const flips = [...kinds.values()].flatMap((some) => flipBit(choices.of(some), choices) ?? []);
    const places = flips.map(({ path, position }) => `${basename(path)} at ${position}`);
    this.note(`${name}: ${prefix}a bit flipped in ${places.join(", ") || "no file"}`);
    return flips;
  }

  private async heal(name: string, flips: readonly Flip[]): Promise<void> {
    const beganMs = performance.now();
    const others = nodes.filter((other) => other !== name);
    for (; this.wrong.length === 0; await delay(pollMs)) {
      const left = flips.filter((flip) => holds(flip, flip.path)).map(({ path }) => path);
      const isHealed = !left.some((path) => isAny(verified, path)) && (await this.areAllBack());
      const ms = Math.round(performance.now() - beganMs);
      this.requireNoCopies(others, flips);
      this.requireNoReports(others);
      const logged = this.newLines(name);
      if (isHealed) {
        this.note(`${name}: the corruption has healed within ${ms} ms`);
        break;
      }
      if (ms > healedMsMax) this.wrong.push(`${name} does not heal; still corrupted: [${left}]`);
      await this.operate(name, left, logged);
    }
    if (flips.some(({ path }) => isAny([segment, manifest], path))) this.repaired.add(name);
  }

  /** Does what the node has asked for, if one of the corrupted files justifies it. */
  private async operate(name: string, corrupted: readonly string[], logged: string): Promise<void> {
    const { cluster } = this;
    const has = (...kinds: RegExp[]): boolean => corrupted.some((path) => isAny(kinds, path));
    const step = (what: string, work: () => unknown): Promise<void> => {
      this.note(`${name}: as it has asked, the operator ${what}`);
      return this.whileOff(name, work);
    };
    if (has(segment, manifest) && this.repaired.has(name) && logged.includes("STORE_REPAIR_LIMIT"))
      await step("replaces its data disk", () => cluster.wipeData(name));
    if (has(databaseRecord) && logged.includes("strongroom forget"))
      await step("runs `forget`", () => cluster.administer(name, ["forget"]));
    // The KEK's id and the flags are used before the file can be authenticated.
    if (has(memberFile) && /MEMBER_FILE_INVALID|KEK_WRONG|^\[[A-Z_]+\] /m.test(logged))
      await step("replaces the machine", () => cluster.wipe(name));
  }

  private async whileOff(name: string, work: () => unknown): Promise<void> {
    const start = await this.cluster.switchOff(name);
    await work();
    start();
  }

  private hasStore(name: string): boolean {
    const dataDir = this.cluster.dataDir(name);
    const hasSegment = filesBelow(join(dataDir, "store")).some((path) => segment.test(path));
    return hasSegment && !existsSync(join(dataDir, "incoming"));
  }

  private async areAllBack(): Promise<boolean> {
    const states = await nodeStates(nodes.map((name) => this.network.address(name)));
    return !states.includes(null) && nodes.every((name) => this.hasStore(name));
  }

  /** The complete lines that the node has logged since the last call. */
  private newLines(name: string): string {
    const log = readFileSync(join(this.cluster.directory, `${name}.log`));
    const from = this.logBytes.get(name) ?? 0;
    const end = log.lastIndexOf("\n") + 1;
    this.logBytes.set(name, end);
    return log.toString("utf8", from, end);
  }

  private requireNoReports(intact: readonly string[]): void {
    for (const name of intact) {
      const report = /^.*"store-corrupted".*$/m.exec(this.newLines(name));
      if (report !== null) this.wrong.push(`${name} had no flipped bit, but logs ${report[0]}`);
    }
  }

  private requireNoCopies(intact: readonly string[], flips: readonly Flip[]): void {
    for (const flip of flips.filter(({ path }) => segment.test(path)))
      for (const name of intact) {
        const copy = join(this.cluster.dataDir(name), "store", basename(flip.path));
        if (this.hasStore(name) && holds(flip, copy))
          this.wrong.push(`the flipped bit in ${flip.path} has reached ${name}`);
      }
  }
}
