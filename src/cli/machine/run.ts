/**
 * Runs a machine's etcd member and its node as siblings, and completes a join in the meantime. The
 * node starts only once the member is part of a quorum. See docs/design/recovery.md#own-etcd.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { exponentialBackoff } from "../../base/retry.ts";
import { abortable } from "../../base/timeout.ts";
import { isSuccessorAt } from "../../cluster/machines/successor.ts";
import { GrpcError } from "../../platform/net/grpc.ts";
import { keepAliveScheduler, keepAliveTime } from "../../platform/process/scheduler.ts";
import { Supervisor } from "../../platform/process/supervisor.ts";
import { describeTolerance, isReadReplica, startsLog } from "../../replica/api/machine-api.ts";
import { atMember, clearAlarms } from "../../storage/log/etcd/client/maintenance.ts";
import { closeEtcdLogs } from "../../storage/log/etcd/close.ts";
import { votersMin } from "../../storage/log/etcd/members/plan.ts";
import { loggableFields } from "../serve/logger.ts";
import { type EtcdFlags, etcdArguments, panics, quotaBytes, runEtcd } from "./etcd-process.ts";
import type { Host } from "./host.ts";
import { Member } from "./member.ts";
import { NodeProcess } from "./node-process.ts";
import { withWaitingPorts } from "./waiting-ports.ts";

const backoff = exponentialBackoff(100, 5000);
/** The intervals between reads of the member list, while a command is waiting and afterwards. */
const pausesMs = { busy: 200, idle: 1000 } as const;
const successorCheckMs = 2000;
/** A removed machine keeps its node for this long, because that may be answering the command. */
const replyMs = 3000;

export class MachineRun {
  readonly node: NodeProcess;
  private readonly host: Host;
  private readonly program: string;
  private readonly member: Member;
  private readonly processes = new Supervisor();
  private readonly ending = new AbortController();
  private readonly signal: AbortSignal;
  private readonly salvages: boolean;
  /** True until a setup command has reported its result. */
  mustConclude: boolean;

  /** @param hasWaited - See `NodeOrders`. */
  constructor(host: Host, program: string, hasWaited = false) {
    this.host = host;
    this.program = program;
    this.salvages = host.file.state === "salvage";
    this.mustConclude = host.request.command !== "serve";
    this.signal = AbortSignal.any([host.signal, this.ending.signal]);
    host.issueCertificate();
    this.member = new Member(host, this.signal);
    this.node = new NodeProcess(host, hasWaited, () => this.distrustFormer());
  }

  /** Resolves after a requested stop. Both processes have ended by then, even if it throws. */
  async run(): Promise<void> {
    try {
      await abortable(this.supervise(), this.signal);
    } catch (error) {
      if (!isStrongroomError(error, "NODE_STOPPING")) throw error;
    } finally {
      this.end();
      this.member.close();
      await this.processes.stop();
      await this.deregister();
    }
  }

  /** A node that was running when its machine was removed may have registered again since. */
  private async deregister(): Promise<void> {
    const { file, logger } = this.host;
    const nodeId = file.nodes[file.address];
    if (file.state !== "removed" || !this.node.hasServed || nodeId === undefined) return;
    await this.member.forget(nodeId).catch((error) => {
      logger.warn(loggableFields(error), `if ${nodeId} is still listed, use \`cluster remove\``);
    });
  }

  private end(reason: unknown = new StrongroomError("NODE_STOPPING")): void {
    this.ending.abort(reason);
  }

  private keep(runOnce: () => Promise<void>): void {
    this.processes.keep(backoff, runOnce).catch((error) => this.end(error));
  }

  private async supervise(): Promise<void> {
    const { host, member, node, signal } = this;
    this.keep(() => this.runMember());
    await Promise.all([this.watchForSuccessor(), member.awaitMajority()]);
    await member.persist(() => member.refresh());
    if (this.salvages) await member.persist(() => this.closeLog());
    host.releasePorts("node");
    this.keep(async () => {
      signal.throwIfAborted();
      if (await node.run(this.processes)) this.end();
      else if (node.refusal !== null) await this.runWithoutNode(node.refusal);
      else await member.awaitMajority();
    });
    for (let reported = ""; ;) {
      await member
        .persist(() => this.tick())
        .catch((error) => {
          // A full disk prevents updates of the member file, but the machine still works.
          if (!isStrongroomError(error, "DATA_DIR_UNUSABLE")) throw error;
          if (reported !== error.message) host.logger.error(error.explain());
          reported = error.message;
        });
      await keepAliveScheduler.delay(this.mustConclude ? pausesMs.busy : pausesMs.idle, signal);
    }
  }

  /** The member keeps its vote, and `status` shows the reason. @throws once the machine stops. */
  private runWithoutNode(reason: StrongroomError): Promise<never> {
    const stopped = abortable(new Promise<never>(() => {}), this.signal);
    return withWaitingPorts(this.host, { text: reason.explain() }, stopped);
  }

  /** Resolves after the first check, and repeats it in the background. */
  private async watchForSuccessor(): Promise<void> {
    if (this.salvages) return;
    await this.requireNoSuccessor();
    const repeat = () => this.requireNoSuccessor();
    this.processes.keep(() => successorCheckMs, repeat).catch((error) => this.end(error));
  }

  /** @throws MACHINE_SUPERSEDED. */
  private async requireNoSuccessor(): Promise<void> {
    const { host, node, signal } = this;
    const { voters, learners, address } = host.file;
    const ask = async (other: string): Promise<void> => {
      if (!(await isSuccessorAt(other, host)) || signal.aborted) return;
      // A clean shutdown would go on acknowledging writes while it completes the backup.
      node.running?.child.kill("SIGKILL");
      host.update({ state: "superseded" });
      throw new StrongroomError("MACHINE_SUPERSEDED", `it continues on ${other}`);
    };
    await Promise.all([...voters, ...learners].filter((one) => one !== address).map(ask));
  }

  private async tick(): Promise<void> {
    const { host, member, node } = this;
    const { state, voters, learners, address } = host.file;
    // A read replica takes the vote of a machine that has been removed.
    const isNeeded = state === "member" && learners.includes(address) && voters.length < votersMin;
    const step = state === "join" || isNeeded ? await member.advance(node.isReady) : "done";
    await member.refresh();
    node.shareFile();
    if (startsLog(host.file) || (step !== "done" && step !== "await-pair")) return;
    await member.forgetReplaced();
    if (step === "done" && host.file.state === "join") host.update({ state: "member" });
    if (!node.isReady) return;
    for (const name of host.folders) if (name !== host.file.folder) host.remove(name);
    if (this.mustConclude) await this.conclude();
  }

  private async conclude(): Promise<void> {
    const { context, request, file } = this.host;
    const found = await this.node.running?.link.call("describe", null);
    if (found === undefined) return;
    this.mustConclude = false;
    const { problem, toleratedFailures, token } = found;
    context.out(`\nMachine ${file.address} is part of the cluster.`);
    if (isReadReplica(file, file.address))
      context.out("It is a read replica without a vote. With a fifth machine, all five will vote.");
    const verdict = `The cluster can lose ${describeTolerance(toleratedFailures)}.`;
    context.out(problem ? `No failover yet: ${problem}.` : verdict);
    if (request.command !== "join" && file.voters.length < votersMin) {
      context.out("Run this on two other machines, with the same KEKs and backup settings.");
      context.out("Protect the token like a copy of the data.");
      context.out(`\n  strongroom cluster join ${token} --announce HOST\n`);
    }
    context.out(
      "From now on, start this machine through its service, if it has one, or otherwise with\n" +
        "`strongroom serve` and the same settings.",
    );
    if (request.options.setupOnly === true) this.end();
  }

  /**
   * Only a restart makes etcd read its authorities, and ends an attacker's connections. The file
   * changes while etcd is down, so that it never claims more than is true.
   */
  private async distrustFormer(): Promise<void> {
    const { host } = this;
    const { rollover } = host.file;
    if (!rollover?.trusted) return;
    host.logger.info("restarting etcd without its former certificate authority");
    await this.processes.end("etcd");
    this.signal.throwIfAborted();
    // The node may have restarted in the meantime, and taken further steps.
    if (host.file.rollover !== rollover) return;
    host.update({ rollover: { ...rollover, trusted: "" } });
    this.member.connections.closeAll();
    this.node.shareFile();
  }

  private etcd(words: readonly string[]) {
    this.signal.throwIfAborted();
    return runEtcd(this.host, this.processes, [this.program, ...words]);
  }

  /** Runs etcd once. @throws an error that stops the machine. */
  private async runMember(): Promise<void> {
    const { host, member } = this;
    const flags = await (this.salvages ? this.salvage() : member.prepare());
    host.releasePorts("etcd");
    const { status, panic, wasStopped } = await this.etcd(etcdArguments(host, flags));
    if (this.processes.stopping || wasStopped) return;
    if (this.salvages && status !== null && !panic.startsWith(panics.transient))
      throw new StrongroomError("RECOVERY_SALVAGE_FAILED", panic || `exit status ${status}`, {
        facts: { isLearner: panic.startsWith(panics.learner) },
      });
    if (panic.startsWith(panics.outdated)) host.update({ state: "outdated" });
    if (status !== null && (await member.isRemoved())) host.update({ state: "removed" });
    if (host.file.state === "removed" && this.node.isReady) await keepAliveScheduler.delay(replyMs);
    const refusal = retirementOf(host);
    if (refusal !== null) throw refusal;
    const advice =
      `if this keeps happening although the disk has space, move ${host.etcdDir} aside, and run ` +
      `\`strongroom cluster join TOKEN --announce HOST --replace ${host.file.address}\` here`;
    host.logger.error({ status, advice }, "etcd has ended; starting it again");
  }

  /**
   * `--force-new-cluster` discards the entries above the commit index, so each start gets a copy of
   * the newest files in which that index has been raised.
   */
  private async salvage(): Promise<EtcdFlags> {
    const { host } = this;
    const { folder } = host.file;
    const copies = host.folders.filter((name) => name.startsWith(`${folder}-`));
    const last = Math.max(0, ...copies.map((name) => Number(name.slice(folder.length + 1)) || 0));
    const source = `${host.etcdDir}/${last === 0 ? folder : `${folder}-${last}`}`;
    const target = `${host.etcdDir}/${folder}-${last + 1}`;
    const { status } = await this.etcd(["salvage", source, target]);
    if (status !== 0) throw new StrongroomError("RECOVERY_SALVAGE_FAILED", "no copy was made");
    for (const name of copies) host.remove(name);
    // The recovery must be able to write, even if the log was full.
    return { "data-dir": target, "force-new-cluster": true, "quota-backend-bytes": 2 * quotaBytes };
  }

  private async closeLog(): Promise<unknown> {
    const { context, settings } = this.host;
    const { servers } = this.member;
    // An alarm outlives the member that caused it. The node authenticates every entry anyway.
    const failure = await atMember(servers, servers.endpoints[0], clearAlarms);
    if (failure instanceof GrpcError) throw new StrongroomError("LOG_UNREACHABLE", failure.message);
    const place = { servers, root: settings["etcd-root"], count: 1 };
    const ports = { ...keepAliveTime, random: context.random };
    return closeEtcdLogs({ ...ports, ...place, hasDirectory: false }, 0);
  }
}

/** The reason why this member must never start again, or null if it may. */
export function retirementOf({ file, own, etcdDir }: Host): StrongroomError | null {
  const lost = (why: string) =>
    new StrongroomError("MACHINE_MEMBER_LOST", `${file.address} ${why}`);
  if (file.state === "removed") return new StrongroomError("MACHINE_REMOVED", etcdDir);
  if (file.state === "superseded") return new StrongroomError("MACHINE_SUPERSEDED");
  if (file.state === "outdated") return lost("was restored from an older copy");
  return file.address === own.address ? null : lost(`now announces ${own.address}`);
}
