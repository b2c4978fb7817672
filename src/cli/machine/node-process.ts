/**
 * Runs a machine's node, and decides whether its exit also stops etcd. Hazard: a node that crashes
 * or cannot open its data must not cost the cluster a vote.
 * @module
 */
import type { ChildProcess } from "node:child_process";
import { StrongroomError } from "../../base/errors.ts";
import { protocolVersion } from "../../base/protocol.ts";
import type { Supervisor } from "../../platform/process/supervisor.ts";
import { startsLog } from "../../replica/api/machine-api.ts";
import type { Host } from "./host.ts";
import { Link, type NodeCalls, type SupervisorCalls } from "./link.ts";

const endsMachine = /^(KEK_REVOKED|BACKUP_AHEAD|BACKUP_REPLACED|MACHINE_SUPERSEDED)$/;
/** The operator who has just started the machine is waiting to hear of these. */
const ofSettings =
  /^(KEK|CONFIG|ENCRYPTION|ACL_FILE|SERVER|JOIN|DATA_DIR_OF|RESTORE_SETTINGS)_|_TLS_|_LISTEN_/;

export class NodeProcess {
  /** See `SupervisorCalls.ready`. It is reset at each restart. */
  isReady = false;
  /** Null while no node is listening for calls and signals. */
  running: { readonly child: ChildProcess; readonly link: Link<NodeCalls> } | null = null;
  /** The exit status of the last node, or null after a signal. */
  status: number | null = 0;
  hasServed = false;
  /** Set once the group has refused the data directory, which no restart can change. */
  refusal: StrongroomError | null = null;
  private readonly host: Host;
  private readonly hasWaited: boolean;
  private readonly distrustFormer: () => Promise<void>;

  /** @param hasWaited - See `NodeOrders`. */
  constructor(host: Host, hasWaited: boolean, distrustFormer: () => Promise<void>) {
    this.host = host;
    this.hasWaited = hasWaited;
    this.distrustFormer = distrustFormer;
  }

  shareFile(): void {
    this.running?.link.tell("changed", this.host.file);
  }

  /**
   * Runs the node once.
   * @returns true if it has stopped on purpose. @throws an error that stops the machine.
   */
  async run(processes: Supervisor): Promise<boolean> {
    const { host } = this;
    const program = [process.execPath, ...process.execArgv, process.argv[1]];
    const argv = [...program, "serve", "--machine-node", "--data-dir", host.settings["data-dir"]];
    const { environment } = host.request;
    const stdio = ["ignore", "inherit", "inherit", ...host.tls.descriptors, "ipc"] as const;
    const { child, ended } = processes.start("node", { argv, environment, stdio, isTied: true });
    const failures: StrongroomError[] = [];
    const link: Link<NodeCalls> = new Link(child, {
      ...this.calls(() => ({ child, link })),
      failed: ({ code, detail, facts = {} }) =>
        void failures.push(new StrongroomError(code, detail, { facts })),
    });
    this.status = await ended;
    this.running = null;
    if (this.status === 0) return true;
    this.isReady = false;
    const error = failures.at(0);
    // The backup, which has revealed this, may be unreachable at the next start.
    if (error?.code === "MACHINE_SUPERSEDED") host.update({ state: "superseded" });
    if (error !== undefined && this.isFinal(error)) throw error;
    const facts = { status: this.status ?? child.signalCode, reason: error?.explain() };
    if (error?.code === "WRITER_ROLLED_BACK") this.refusal = error;
    const next =
      this.refusal === null ? "starting it again" : "only etcd runs until the next start";
    if (!processes.stopping) host.logger.error(facts, `the node has ended; ${next}`);
    return false;
  }

  private calls(connect: () => NodeProcess["running"]): Omit<SupervisorCalls, "failed"> {
    const { host, hasWaited } = this;
    const { options, redisFlags } = host.request;
    const { defaults, listenHost } = host.own;
    return {
      orders: () => {
        this.running = connect();
        const { file, secret } = host;
        return {
          options,
          redisFlags,
          defaults,
          listenHost,
          file,
          secret,
          hasWaited,
          protocol: protocolVersion,
        };
      },
      update: (change) => {
        host.update(change);
        this.shareFile();
      },
      adopt: (authority) => {
        host.adopt(authority);
        this.shareFile();
      },
      distrustFormer: this.distrustFormer,
      say: (text) => host.say(text),
      ready: () => {
        this.isReady = true;
        this.hasServed = true;
      },
    };
  }

  private isFinal({ code, retryable }: StrongroomError): boolean {
    if (endsMachine.test(code)) return true;
    if (startsLog(this.host.file)) return code !== "LOG_UNREACHABLE";
    const isAwaited = ofSettings.test(code) || this.host.request.options.setupOnly === true;
    return !this.hasServed && !retryable && isAwaited;
  }
}
