/**
 * For tests: a group of nodes as an immutable value, so that many histories can branch from it.
 * Each step runs the code of `serve` and of the commands on real configuration texts. Only the log
 * is replaced, by one table of rows that all nodes share.
 * @module
 */
import { noAudit } from "../../audit/event.ts";
import { isStrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { StoredSettings } from "../../bin/stored-settings.ts";
import { openConfigFile } from "../../cli/settings/rewrite.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { MemoryVolumes } from "../../platform/testing/memory-volumes.ts";
import { defaultOf } from "../../servers/redis/config/group.ts";
import { ConfigRewriter } from "../../servers/redis/config/rewrite.ts";
import { FakeUsers } from "../../servers/redis/testing/users.ts";
import { resolveSettings, type Settings } from "../../setup/resolve.ts";
import { type AclFile, fileText, parseFile } from "../../state/acl/file.ts";
import { laterRevocations } from "../restored.ts";
import { loadUsers } from "../startup/load.ts";
import { UserDirectory } from "../users.ts";
import type { Files, Subject } from "./subjects.ts";

type Table = ReadonlyMap<string, string>;

interface Member {
  readonly files: Files;
  readonly isJoining: boolean;
}

export interface Deployment {
  /** Equal deployments are the same object, and have the same number. */
  readonly id: number;
  readonly rows: Table;
  readonly members: readonly Member[];
  /** The subject's value in effect. */
  readonly value: string;
}

interface Start {
  readonly after: Deployment;
  /** What the start has logged. */
  readonly log: string;
}

const configPath = "/etc/redis.conf";

function tableOf(rows: Table): FakeUsers {
  const table = new FakeUsers();
  for (const [name, text] of rows) table.all.set(name, text);
  return table;
}

/** The process of one node. */
class Process {
  readonly users: UserDirectory;
  readonly stored: StoredSettings;
  readonly aclFile: AclFile | undefined;
  readonly node;
  files: Files;
  isJoining: boolean;
  log = "";

  constructor(rows: Table, id: string, member: Member, settings: Settings, isSingle: boolean) {
    this.files = member.files;
    this.isJoining = member.isJoining;
    this.users = new UserDirectory(tableOf(rows), nodePrimitives);
    const engine = {
      users: this.users,
      known: { sharedSettings: new Map() },
      settings: { names: [] },
      memoryLimits: { valueBytesMax: 1 << 20 },
    };
    const cluster = isSingle ? null : { leads: true };
    this.node = { engine, cluster, status: () => ({ nodeId: id }) };
    const note = (...words: unknown[]): void => {
      this.log += `${words.at(-1)}\n`;
    };
    const logs = { logger: { info: note, warn: note, error: note } as never, audit: noAudit };
    this.stored = new StoredSettings(this.node as never, settings, logs, this.markerDisk());
    const file: AclFile = {
      path: "/etc/users.acl",
      read: async () => this.files.acl ?? "",
      write: async (acl) => {
        this.files = { ...this.files, acl };
      },
    };
    this.aclFile = member.files.acl === undefined ? undefined : this.stored.watching(file);
  }

  /** A disk whose only file is the marker of a joining node. */
  private markerDisk(): Disk {
    const unlink = (): void => {
      this.isJoining = false;
    };
    return { status: () => (this.isJoining ? {} : null), unlink, syncDirectory() {} } as never;
  }
}

/** Takes the steps. It remembers their outcomes, because most recur in many histories. */
export class Operator {
  private readonly subject: Subject;
  private readonly isSingle: boolean;
  private readonly deployments = new Map<string, Deployment>();
  private readonly outcomes = new Map<string, Promise<unknown>>();
  private readonly settings = new Map<string, Settings>();
  private readonly volumes = new MemoryVolumes();

  constructor(subject: Subject, isSingle: boolean) {
    this.subject = subject;
    this.isSingle = isSingle;
  }

  get empty(): Deployment {
    return this.deployment(new UserDirectory(new FakeUsers(), nodePrimitives), []);
  }

  private deployment(users: UserDirectory, members: readonly Member[]): Deployment {
    const key = users.digest + JSON.stringify(members);
    return this.deployments.getOrInsertComputed(key, () => ({
      id: this.deployments.size,
      rows: users.rows.all,
      members,
      value: this.subject.inEffect(users),
    }));
  }

  private once<Outcome>(step: string, take: () => Promise<Outcome>): Promise<Outcome> {
    return this.outcomes.getOrInsertComputed(step, take) as Promise<Outcome>;
  }

  private settingsOf(text: string, prefer?: string): Settings {
    const all = prefer === undefined ? text : `${text}prefer-settings ${prefer}\n`;
    const sources = { flags: {}, environment: {}, file: { name: configPath, text: all } };
    return this.settings.getOrInsertComputed(all, () => {
      const { settings } = resolveSettings(sources);
      return { ...settings, file: { ...settings.file, path: configPath } };
    });
  }

  private async launch(from: Deployment, node: number, member: Member, prefer?: string) {
    const settings = this.settingsOf(member.files.config, prefer);
    const process = new Process(from.rows, `node${node}`, member, settings, this.isSingle);
    await process.stored.settle(process.aclFile);
    return process;
  }

  private after(from: Deployment, node: number, { users, files, isJoining }: Process): Deployment {
    return this.deployment(users, from.members.toSpliced(node, 1, { files, isJoining }));
  }

  /** Runs a command on a node that has been running since its last start. */
  private async run(
    from: Deployment,
    node: number,
    command: (process: Process) => Promise<unknown>,
  ) {
    const process = await this.launch(from, node, { ...from.members[node], isJoining: false });
    process.users.use(tableOf(from.rows));
    process.isJoining = from.members[node].isJoining;
    await command(process);
    return this.after(from, node, process);
  }

  /**
   * Edits a node's files, unless they have this value, and starts it.
   * @returns null if the start is refused.
   */
  start(
    from: Deployment,
    node: number,
    value: string,
    { joins = false, prefer }: { joins?: boolean; prefer?: string | undefined } = {},
  ): Promise<Start | null> {
    return this.once(`${from.id} start ${node} ${value} ${joins} ${prefer}`, async () => {
      const { subject } = this;
      const former = from.members.at(node);
      const isSame = former !== undefined && subject.valueIn(former.files) === value;
      const files = isSame ? former.files : subject.filesOf(value);
      try {
        const member = { files, isJoining: former?.isJoining ?? joins };
        const process = await this.launch(from, node, member, prefer);
        return { after: this.after(from, node, process), log: process.log };
      } catch (error) {
        if (isStrongroomError(error) && error.code === "RESTORE_SETTINGS_DIFFER") return null;
        throw error;
      }
    });
  }

  /** CONFIG SET, ACL SETUSER or ACL DELUSER. */
  command(from: Deployment, value: string): Promise<Deployment> {
    return this.once(`${from.id} command ${value}`, async () => {
      const users = new UserDirectory(tableOf(from.rows), nodePrimitives);
      await this.subject.set(users, value);
      return this.deployment(users, from.members);
    });
  }

  /** Edits the first node's ACL file, and runs ACL LOAD. */
  load(from: Deployment, value: string): Promise<Deployment> {
    return this.once(`${from.id} load ${value}`, () =>
      this.run(from, 0, async (process) => {
        const { users, aclFile } = process;
        process.files = this.subject.filesOf(value);
        const text = (await aclFile?.read()) ?? "";
        await loadUsers(users, parseFile("", text, users.options, users.host.sha256).users, text);
      }),
    );
  }

  /** ACL SAVE if there is an ACL file, and otherwise CONFIG REWRITE. */
  write(from: Deployment, node: number): Promise<Deployment> {
    return this.once(`${from.id} write ${node}`, () =>
      this.run(from, node, (process) => {
        const { aclFile, users } = process;
        return aclFile?.write(fileText(users.all)) ?? this.rewrite(process);
      }),
    );
  }

  private async rewrite(process: Process): Promise<void> {
    const { volumes, subject } = this;
    const { users, stored, node, files } = process;
    volumes.files.set(configPath, Buffer.from(files.config));
    const file = stored.rewriting(openConfigFile(volumes, configPath), async () => {
      process.files = { config: String(volumes.files.get(configPath)) };
      return this.settingsOf(process.files.config);
    });
    const get = (name: string) => users.parameters.get(name) ?? defaultOf(node as never, name);
    const server = { ...node, users, settings: { get } };
    const rewriter = new ConfigRewriter(server as never, file, /^requirepass/m.test(files.config));
    rewriter.begin();
    if (subject.parameter !== undefined) rewriter.touch(subject.parameter);
    await rewriter.rewrite();
  }

  /** Restores the time `then` from a backup that ends at `end`. The copy has no nodes yet. */
  restore(then: Deployment, end: Deployment): Promise<Deployment> {
    return this.once(`${end.id} restore ${then.id}`, async () => {
      const users = new UserDirectory(tableOf(then.rows), nodePrimitives);
      await users.rows.commit(() => laterRevocations(then.rows, end.rows, nodePrimitives).changes);
      return this.deployment(users, []);
    });
  }
}
