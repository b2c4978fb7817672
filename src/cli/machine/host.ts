/**
 * What the supervisor holds on its machine: the lock on the etcd directory, the member file with
 * the authority's secret, and the peer port until the node takes it. Hazard: a machine that waits
 * for a KEK or for etcd would look lost if none of its ports were open.
 * @module
 */
import { isDeepStrictEqual } from "node:util";
import type { Alarm } from "../../base/alarm.ts";
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { FileLock } from "../../base/ports.ts";
import { retry } from "../../base/retry.ts";
import { abortable } from "../../base/timeout.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { portOffsets } from "../../cluster/machines/addresses.ts";
import { credentialsOf, withAuthority } from "../../cluster/machines/authority.ts";
import {
  memberFilePath,
  readMemberFile,
  verifyMemberFile,
  writeMemberFile,
} from "../../cluster/machines/member-file.ts";
import { vacancyReply } from "../../cluster/machines/vacancy.ts";
import { systemDeps } from "../../crypto/kek/deps.ts";
import { type AwaitedFailures, type KekWaiting, waitForKek } from "../../crypto/kek/kek-retry.ts";
import { type KekSet, openKeks } from "../../crypto/kek/kek-set.ts";
import { openKek } from "../../crypto/kek/open.ts";
import { removeTree } from "../../node/restore/new-directory.ts";
import { HeldPort, probePort } from "../../platform/net/port-probe.ts";
import { keepAliveScheduler, keepAliveTime } from "../../platform/process/scheduler.ts";
import type { MemberFile, NewAuthority } from "../../replica/api/machine-api.ts";
import { keyringGroup } from "../../replica/files/data-directory.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";
import { type Logger, openLogger } from "../serve/logger.ts";
import { showWaiting } from "../serve/service-status.ts";
import { keksOf } from "../verify/command.ts";
import type { MachineRequest, MachineSettings } from "./request.ts";
import { TlsFiles } from "./tls-files.ts";
import { withWaitingPorts } from "./waiting-ports.ts";

const folderPrefix = "member-";
const pollMs = 250;
/** The children of a supervisor that was just killed may still have their ports. */
const whileInUse = { backoff: pollMs, deadlineMs: 3000, retryIf: () => true };

export class Host {
  readonly context: CliContext;
  readonly request: MachineRequest;
  readonly etcdDir: string;
  readonly own: MachineSettings;
  readonly settings: Settings;
  readonly logger: Logger;
  /** Identifies the probes of this process's ports. */
  readonly mark: string;
  readonly tls = new TlsFiles();
  private readonly stopping = new AbortController();
  /** Aborted with NODE_STOPPING. */
  readonly signal: AbortSignal = this.stopping.signal;
  /**
   * While `cluster recover --lost` works on this machine's data: the other survivors, and the value
   * of `--lost` with which they could recover without this machine.
   */
  fallback: { readonly survivors: readonly string[]; readonly lost: string } | null = null;
  private opened: { file: MemberFile; secret: Buffer } | null = null;
  private lock: FileLock | null = null;
  private ports: HeldPort[] = [];
  private timer: NodeJS.Timeout | undefined;
  private said = "";

  constructor(context: CliContext, request: MachineRequest, etcdDir: string, own: MachineSettings) {
    this.context = context;
    this.request = request;
    this.etcdDir = etcdDir;
    this.own = own;
    this.settings = this.own.settings;
    this.logger = openLogger(this.settings["log-level"]);
    this.mark = context.random.public(16).toString("hex");
  }

  stop(): void {
    this.stopping.abort(new StrongroomError("NODE_STOPPING"));
  }

  /** Shows progress, unless the text is the same as the last one. */
  say(text: string): void {
    if (text === this.said) return;
    this.said = text;
    if (this.request.command === "serve") this.logger.info(text);
    else this.context.err(text);
  }

  /**
   * Locks the etcd directory.
   * @param evicts - Asks a running supervisor to stop. A file carries the request, because the two
   *   processes may be in different containers.
   * @throws DATA_DIR_IN_USE, DATA_DIR_UNUSABLE, NODE_STOPPING.
   */
  async claim(evicts = false): Promise<void> {
    const { disk } = this.context;
    const stopFile = `${this.etcdDir}/stop`;
    disk.makeDirectory(this.etcdDir);
    // Files that root creates there would keep the service from starting.
    if (disk.status(disk.realPath(this.etcdDir))?.isForeign)
      throw new StrongroomError("DATA_DIR_UNUSABLE", `${this.etcdDir} belongs to another user`);
    const policy = { pollMs, deadlineMs: evicts ? 60_000 : 0, signal: this.signal };
    await waitUntil(keepAliveTime, policy, () => {
      this.lock = disk.lock(`${this.etcdDir}/lock`);
      if (this.lock !== null || !evicts) return true;
      this.say("stopping the running node and its etcd member");
      disk.replaceFile(stopFile, Buffer.alloc(0));
      return false;
    });
    this.signal.throwIfAborted();
    if (this.lock === null) throw new StrongroomError("DATA_DIR_IN_USE", this.etcdDir);
    removeTree(disk, stopFile);
    this.timer = setInterval(() => disk.status(stopFile) !== null && this.stop(), pollMs);
  }

  /** Occupies the ports of the node and of etcd. @throws SERVER_LISTEN_FAILED. */
  async holdPorts(): Promise<void> {
    for (const offset of Object.values(portOffsets)) {
      const port = this.settings["peer-port"] + offset;
      const open = () => HeldPort.open(this.own.listenHost, port, this.mark);
      this.ports.push(await retry(keepAliveTime, whileInUse, open));
    }
    this.answerWith((request) => this.answerRecovery(request));
  }

  /** Sets how the held peer port replies to a recovery on another machine. */
  answerWith(answer: HeldPort["answer"]): void {
    this.ports[0].answer = answer;
  }

  private answerRecovery(request: string): string {
    const reply = this.opened === null ? "" : vacancyReply(this.secret, this.own.address, request);
    if (reply === "" || this.folders.some((one) => this.hasEtcdFiles(one))) return "";
    const { store } = keyringGroup(this.settings["data-dir"]);
    return this.context.disk.list(store).length === 0 ? reply : "";
  }

  /** The number of probes that each port has received, in the order of `portsOf`. */
  get probes(): number[] {
    return this.ports.map(({ marked }) => marked);
  }

  releasePorts(kind: "node" | "etcd"): void {
    const [node, ...etcd] = this.ports;
    for (const port of kind === "node" ? [node] : etcd) port.release();
  }

  /**
   * A clone that started with its original's member would vote twice.
   * @throws MACHINE_ADDRESS_FOREIGN.
   */
  async requireOwnAddress(): Promise<void> {
    const { address } = this.own;
    const failure = (await probePort(address, this.mark)) ?? "another machine responds";
    if (this.probes[0] === 0)
      throw new StrongroomError("MACHINE_ADDRESS_FOREIGN", `${address}: ${failure}`);
  }

  get kekSpecs(): readonly string[] {
    const { context, settings, request } = this;
    return request.options.defaultKeyFile ? keksOf(context, settings) : settings.kek;
  }

  /** An operator who sets up or recovers a machine is waiting to hear of a refusal. */
  private get awaitedFailures(): AwaitedFailures {
    const { context, settings, request } = this;
    if (context.disk.status(memberFilePath(this.etcdDir)) === null) return "outages";
    if (settings["lock-without-kek"] !== undefined) return "revocations";
    return request.command === "recover" || request.options.setupOnly ? "outages" : "refusals";
  }

  /** Opens the KEKs for `work`, and waits for a key service as a node does. @throws KEK_*. */
  withKeks<T>(work: (set: KekSet, waiting: KekWaiting) => Promise<T>): Promise<T> {
    const { request, signal, kekSpecs: specs } = this;
    const progress = { text: "waiting for a key service" };
    const alarm: Alarm = (event, _error, detail) => {
      progress.text = detail ?? progress.text;
      this.logger.error({ event }, detail);
      showWaiting(progress.text, this.logger);
    };
    const stopping = (): boolean => signal.aborted;
    const waiting = {
      scheduler: keepAliveScheduler,
      alarm,
      stopping,
      awaits: this.awaitedFailures,
    };
    // The KEKs stay open between attempts, because opening them forgets rejected credentials.
    const run = async (): Promise<T> => {
      if (specs.length === 0) throw new StrongroomError("KEK_NOT_CONFIGURED");
      const deps = { ...systemDeps(), environment: { ...request.environment } };
      const set = await waitForKek(() => openKeks(specs, (spec) => openKek(spec, deps)), waiting);
      const attempt = async (): Promise<T> => {
        await set.retry();
        return work(set, waiting);
      };
      return waitForKek(attempt, waiting).finally(() => set.close());
    };
    const result = abortable(run(), signal);
    // Until the lock is taken, the ports may belong to another supervisor.
    return this.lock === null ? result : withWaitingPorts(this, progress, result);
  }

  /** Reads and authenticates the member file, if any. @throws KEK_*, MEMBER_FILE_INVALID. */
  async open(): Promise<MemberFile | null> {
    const found = readMemberFile(this.context.disk, this.etcdDir);
    if (found === null) return null;
    this.use(found.file, await this.withKeks(({ keks }) => verifyMemberFile(found, keks)));
    return found.file;
  }

  private use(file: MemberFile, secret: Buffer): void {
    if (this.opened?.secret !== secret) this.opened?.secret.fill(0);
    this.opened = { file, secret };
  }

  get isOpen(): boolean {
    return this.opened !== null;
  }

  get file(): MemberFile {
    assert(this.opened !== null);
    return this.opened.file;
  }

  get secret(): Buffer {
    assert(this.opened !== null);
    return this.opened.secret;
  }

  /** Writes the file of a member that has no etcd files yet, and takes over the secret. */
  create(
    given: Pick<MemberFile, "state" | "etcdId" | "wrapped"> & Partial<MemberFile>,
    secret: Buffer,
  ): void {
    const { address, flags } = this.own;
    const folder = folderPrefix + this.context.random.public(4).toString("hex");
    const blank = { alignedWith: "", clusterId: "", peerKeyMin: 0, memberId: "" };
    const alone = { voters: [address], learners: [], nodes: {} };
    this.save({ ...blank, ...alone, ...given, address, flags, folder }, secret);
  }

  update(change: Partial<MemberFile>): void {
    const file = { ...this.file, ...change };
    if (!isDeepStrictEqual(file, this.file)) this.save(file, this.secret);
    if ("rollover" in change) this.issueCertificate();
  }

  /** `LocalMachine.adopt`, except that it takes over the secret. */
  adopt(next: NewAuthority): void {
    try {
      this.save(withAuthority(this, next, this.context.random), next.secret);
    } catch (error) {
      next.secret.fill(0);
      throw error;
    }
    this.issueCertificate();
  }

  issueCertificate(): void {
    this.tls.use(credentialsOf(this, this.context.random));
  }

  private save(file: MemberFile, secret: Buffer): void {
    assert(this.lock !== null);
    writeMemberFile(this.context.disk, this.etcdDir, file, secret);
    this.use(file, secret);
  }

  /** True if etcd has a write-ahead log in the folder. */
  hasEtcdFiles(folder = this.file.folder): boolean {
    const names = this.context.disk.list(`${this.etcdDir}/${folder}/member/wal`);
    return names.some((name) => name.endsWith(".wal"));
  }

  /** The names of the folders with etcd's files, including those of former members. */
  get folders(): string[] {
    return this.context.disk.list(this.etcdDir).filter((name) => /^member-[0-9a-f]{8}/.test(name));
  }

  remove(name: string): void {
    removeTree(this.context.disk, `${this.etcdDir}/${name}`);
  }

  close(): void {
    clearInterval(this.timer);
    this.tls.close();
    for (const port of this.ports) port.release();
    this.opened?.secret.fill(0);
    this.lock?.remove();
    this.lock = null;
  }
}
