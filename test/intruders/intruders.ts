/**
 * Two clients of the fault tests and the lifecycle test: an outsider, and a user whose credentials
 * keep being revoked. Both keep trying every port of every node, on new and on old connections.
 *
 * A credential counts as revoked once every group has acknowledged that. Each grant has a new user,
 * so that a command with an unknown outcome cannot bring one back. The only allowance is the reply
 * to the AUTH of a revoked password, because a login without a leader is provisional.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Authority } from "../lifecycle/authority.ts";
import type { Key } from "../support/queues.ts";
import { type Client, type Reply, ServerError } from "../support/resp.ts";
import {
  type ConsoleSession,
  connect,
  createAccessKey,
  type Identity,
  listsQueues,
  listsUsers,
  logInToConsole,
  send,
  sendOnce,
  type Target,
} from "./ports.ts";

const pauseMs = 1000;
/** The console limits the rate of wrong passwords. */
const turnsPerConsoleLogin = 10;
/** A follower runs all but the last command itself. That one may wait for a leader. */
const accesses = ["ACL USERS", "PUBLISH c m", "READONLY", "GET k", "READWRITE", "GET k"];
const revocations = ["DELUSER %", "SETUSER % off", "SETUSER % resetpass"];

interface IntrudersOptions {
  readonly authority: Authority;
  readonly nodes: () => readonly Target[];
  /** The current password of the user `default`. */
  readonly password: () => string;
}

interface Grant {
  readonly user: string;
  readonly password: string;
  readonly certificate: Identity;
  readonly revocation: string;
  /** False from the moment at which the revocation is sent. */
  isValid: boolean;
  key?: Key | undefined;
  /** The names of the nodes that have accepted a credential. */
  readonly knownAt: Set<string>;
  /** What the user has opened before the revocation, by node name. */
  readonly sessions: Map<string, ConsoleSession | null>;
  readonly clients: Map<string, Client | null>;
}

/** A redirection shows that the node has accepted the login. */
const isAccess = (reply: Reply): boolean =>
  !(reply instanceof ServerError) || reply.message.startsWith("MOVED");

export class Intruders {
  readonly wrong = new Set<string>();
  /** The replaced passwords of the user `default`. */
  formerPasswords: readonly string[] = [];
  private readonly options: IntrudersOptions;
  private readonly anonymous: Identity;
  private readonly revoked: Grant[] = [];
  /** The ways in that no valid credential has used yet, so that their refusals prove nothing. */
  private readonly unproven = new Set(["password", "certificate", "access key", "console"]);
  private readonly attacks = new Map<string, Promise<unknown>>();
  private timer: NodeJS.Timeout | null = null;
  private grants = 0;
  private refusals = 0;

  constructor(options: IntrudersOptions) {
    this.options = options;
    this.anonymous = { ca: options.authority.read("ca.pem") };
  }

  get summary(): string {
    return `${this.revoked.length} revocations, ${this.refusals} refused commands`;
  }

  /** Call while the cluster is healthy. The attacks then continue until `stop`. */
  async start(): Promise<void> {
    for (let attempt = 0; attempt < 30 && this.unproven.size > 0; attempt++) {
      if (attempt > 0) await delay(pauseMs);
      await this.grantAndRevoke();
    }
    for (const way of this.unproven) this.wrong.add(`no valid login succeeds by ${way}`);
    this.timer = setInterval(() => {
      for (const node of this.options.nodes())
        if (!this.attacks.has(node.name)) this.attacks.set(node.name, this.attack(node));
    }, 100);
  }

  async stop(): Promise<void> {
    clearInterval(this.timer ?? undefined);
    this.timer = null;
    await Promise.all(this.attacks.values());
    for (const grant of this.revoked) closeClients(grant);
  }

  /** Only for a single group, because groups with different users refuse to exchange slots. */
  async revokeDuring<T>(work: Promise<T>): Promise<T> {
    const ended = work.catch(() => {}).then(() => true);
    // The grants overlap, so a node that falls behind always knows a user who will be revoked.
    let valid: Grant | null = null;
    while (!(await Promise.race([ended, delay(pauseMs, false)]))) {
      const next = await this.grant();
      await this.revoke(valid);
      valid = next;
    }
    await this.revoke(valid);
    return work;
  }

  async grantAndRevoke(): Promise<void> {
    await this.revoke(await this.grant());
  }

  /** Creates a user, and uses its credentials on every node. @returns null if that has failed. */
  private async grant(): Promise<Grant | null> {
    const { authority } = this.options;
    const nodes = this.options.nodes();
    const user = `leaver-${++this.grants}`;
    authority.issue(user);
    const files = { cert: authority.read(`${user}.pem`), key: authority.read(`${user}.key`) };
    const grant: Grant = {
      user,
      password: `${this.options.password()}-${user}`,
      certificate: { ...this.anonymous, ...files },
      revocation: revocations[this.grants % revocations.length].replace("%", user),
      isValid: true,
      knownAt: new Set(),
      sessions: new Map(),
      clients: new Map(),
    };
    const node = await this.inAllGroups(`SETUSER ${user} on >${grant.password} ~* &* +@all`);
    if (node === null) {
      await this.sendWithRetries(`DELUSER ${user}`);
      return null;
    }
    grant.key = await createAccessKey(node, user);
    const using = Promise.all(nodes.map((one) => this.use(one, grant)));
    await (this.timer === null ? using : Promise.race([using, delay(pauseMs)]));
    return grant;
  }

  private async revoke(grant: Grant | null): Promise<void> {
    if (grant === null) return;
    grant.isValid = false;
    if (await this.sendWithRetries(grant.revocation)) this.revoked.push(grant);
    else closeClients(grant);
    for (const old of this.revoked.slice(0, -revocations.length)) closeClients(old);
  }

  /** Unlike a grant, a revocation is safe to repeat. @returns true if it was acknowledged. */
  private async sendWithRetries(line: string): Promise<boolean> {
    for (let attempt = 0; attempt < 5; attempt++) {
      if ((await this.inAllGroups(line)) !== null) return true;
      await delay(pauseMs);
    }
    return false;
  }

  /** Sends an ACL command once to each leader. @returns one of them, or null if any has failed. */
  private async inAllGroups(line: string): Promise<Target | null> {
    const login = `AUTH ${this.options.password()}`;
    const asLeader = async (node: Target): Promise<Target> => {
      const [, role] = await sendOnce(node, this.anonymous, login, "ROLE");
      return Array.isArray(role) && role[0] === "master" ? node : Promise.reject();
    };
    const groups = Map.groupBy(this.options.nodes(), ({ group }) => group);
    const changes = [...groups.values()].map(async (nodes) => {
      const leader = await Promise.any(nodes.map(asLeader)).catch(() => null);
      const replies = leader ? await sendOnce(leader, this.anonymous, login, `ACL ${line}`) : [];
      return replies.length === 2 && isAccess(replies[1]) ? leader : null;
    });
    const leaders = await Promise.all(changes);
    return leaders.includes(null) ? null : (leaders[0] ?? null);
  }

  /** A valid credential may find the node down, but must never be called wrong. */
  private async use(node: Target, grant: Grant): Promise<void> {
    const { user, password, certificate, key } = grant;
    const note = (way: string, replies: Reply[]): void => {
      if (Array.isArray(replies.at(-1))) this.unproven.delete(way);
      if (grant.isValid && /^ServerError: (WRONGPASS|NOAUTH)/.test(String(replies[0])))
        this.wrong.add(`${node.name} refuses the valid ${way} of ${user}`);
    };
    const client = await connect(node, this.anonymous);
    if (client === null || !grant.isValid) return client?.close();
    grant.clients.set(node.name, client);
    const [byPassword, byCertificate, hasQueues, session] = await Promise.all([
      send(client, `AUTH ${user} ${password}`, "ACL USERS"),
      sendOnce(node, certificate, "ACL USERS"),
      listsQueues(node, key),
      logInToConsole(node, user, password),
    ]);
    if (byPassword[0] === "OK") grant.knownAt.add(node.name);
    note("password", byPassword);
    note("certificate", byCertificate);
    if (hasQueues) this.unproven.delete("access key");
    grant.sessions.set(node.name, session);
    if (this.unproven.has("console") && (await listsUsers(node, session)))
      this.unproven.delete("console");
  }

  private async attack(node: Target): Promise<void> {
    const goesOn = (): boolean => this.timer !== null && this.options.nodes().includes(node);
    const keepTrying = async (attempt: (kept: Client, turn: number) => Promise<unknown>) => {
      let kept: Client | null = null;
      for (let turn = 0; goesOn(); turn++) {
        if ((await send(kept, "PING")).length === 0) kept = await connect(node, this.anonymous);
        if (kept !== null) await attempt(kept, turn);
        await delay(pauseMs);
      }
      kept?.close();
    };
    await Promise.all([
      keepTrying((kept, turn) => this.asOutsider(node, kept, turn)),
      keepTrying((kept, turn) => this.asLeaver(node, kept, turn)),
    ]);
  }

  private asOutsider(node: Target, kept: Client, turn: number): Promise<unknown> {
    const who = `${node.name} lets an outsider`;
    const former = this.formerPasswords.slice(0, 3).map((password) => `AUTH ${password}`);
    const guess = turn % 2 === 0 ? "AUTH default guess" : "HELLO 2 AUTH default guess";
    const lines = [guess, "INFO server", ...accesses];
    const failover = ["SENTINEL FAILOVER mymaster"];
    const tryFormer = sendOnce(node, this.anonymous, ...former, ...accesses);
    return Promise.all([
      this.requireErrors(who, lines, send(kept, ...lines)),
      this.requireErrors(who, accesses, tryFormer, former.length),
      this.requireErrors(who, failover, sendOnce(node, undefined, ...failover)),
      this.requireRefusal(`${who} list queues`, listsQueues(node)),
      this.requireRefusal(`${who} use the console`, listsUsers(node, null)),
    ]);
  }

  private async asLeaver(node: Target, kept: Client, turn: number): Promise<unknown> {
    // A node that is behind knows the last user that it has accepted, and an old store any other.
    const grant =
      turn % 4 === 0
        ? this.revoked.at((turn / 4) % this.revoked.length)
        : (this.revoked.findLast(({ knownAt }) => knownAt.has(node.name)) ?? this.revoked.at(-1));
    if (grant === undefined) return;
    const { user, password, revocation } = grant;
    const who = `after ACL ${revocation}, ${node.name} lets its`;
    const lines = [`AUTH ${user} ${password}`, ...accesses];
    const byPassword =
      turn % 3 === 0 ? sendOnce(node, this.anonymous, ...lines) : send(kept, ...lines);
    const attempts = [
      this.requireErrors(`${who} password`, accesses, byPassword, 1),
      this.requireRefusal(`${who} access key list queues`, listsQueues(node, grant.key)),
    ];
    if (!revocation.endsWith("resetpass")) {
      const byCertificate = sendOnce(node, grant.certificate, ...accesses);
      attempts.push(this.requireErrors(`${who} certificate`, accesses, byCertificate));
    }
    if (revocation.startsWith("DELUSER")) {
      const replies = send(grant.clients.get(node.name) ?? null, "DBSIZE");
      attempts.push(this.requireErrors(`${who} connection`, ["DBSIZE"], replies));
    }
    const session =
      turn % turnsPerConsoleLogin === 1
        ? await logInToConsole(node, user, password)
        : (grant.sessions.get(node.name) ?? null);
    attempts.push(this.requireRefusal(`${who} session use the console`, listsUsers(node, session)));
    return Promise.all(attempts);
  }

  /** @param logins - The number of replies that precede those to `lines`. */
  private async requireErrors(who: string, lines: string[], replies: Promise<Reply[]>, logins = 0) {
    for (const [n, reply] of (await replies).slice(logins).entries()) {
      if (!isAccess(reply)) this.refusals++;
      else if (!/^READ(ONLY|WRITE)$/.test(lines[n])) this.wrong.add(`${who} run ${lines[n]}`);
    }
  }

  private async requireRefusal(finding: string, succeeds: Promise<boolean>): Promise<void> {
    if (await succeeds) this.wrong.add(finding);
  }
}

function closeClients({ clients }: Grant): void {
  for (const client of clients.values()) client?.close();
  clients.clear();
}
