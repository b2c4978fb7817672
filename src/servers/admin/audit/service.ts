/**
 * The service of audit.proto. The node that receives a call checks the credentials and records it.
 * Rules are read and changed on the leader of each group, and each node searches its own log.
 * @module
 */
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import type { Audit, AuditEvent } from "../../../audit/event.ts";
import type { KeySearch } from "../../../audit/log.ts";
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import { isPublicKey } from "../../../crypto/signature.ts";
import type { AuditService } from "../../../proto/strongroom/admin/v1/audit_pb.ts";
import { allNodesOf } from "../../../replica/api/all-nodes.ts";
import { definePeerCall, type PeerCall } from "../../../replica/peers/peer-call.ts";
import { isAuditRule, selects } from "../../../state/acl/audit-rules.ts";
import { NamePattern } from "../../../state/acl/patterns.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { subjectOfChange } from "../../redis/audit.ts";
import { awaitFollowers } from "../../redis/config/group.ts";
import { callerKey } from "../auditing.ts";
import type { AdminBackend } from "../backend.ts";
import type { DataDeps } from "../data/service.ts";
import { wireError } from "../errors.ts";
import { changeRule, checkChange, listPatterns, type RuleChange } from "./rules.ts";

interface Parts extends DataDeps {
  readonly backend: Pick<AdminBackend, "cluster" | "status"> & {
    readonly engine: Pick<AdminBackend["engine"], "users">;
  };
}

const repeatable = { idempotent: true };
const notSearched = (why: string) => new StrongroomError("AUDIT_LOG_UNAVAILABLE", why);

const listCall = definePeerCall("audit.rules", repeatable, async ({ backend }: Parts, _: null) =>
  listPatterns(backend.engine.users),
);

const changeCall = definePeerCall(
  "audit.change",
  repeatable,
  async ({ backend, redis }: Parts, change: RuleChange) => {
    const changes = await changeRule(backend.engine.users, change).catch((error) => {
      if (!(error instanceof CommandError)) throw error;
      throw new StrongroomError("AUDIT_RULE_REFUSED", error.message);
    });
    // Followers record their own denials and local reads.
    const server = redis();
    if (server !== null) await awaitFollowers(server);
    return changes.map(subjectOfChange);
  },
);

const searchCall = definePeerCall(
  "audit.search",
  repeatable,
  async ({ auditLog }: Parts, search: KeySearch) => {
    if (auditLog === null) throw notSearched("it runs with `--audit-log off`");
    return auditLog.search({ ...search, key: Buffer.from(search.key) });
  },
);

const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

class Nodes {
  private readonly parts: Parts;

  constructor(parts: Parts) {
    this.parts = parts;
    parts.backend.cluster?.peers.serve(parts, [listCall, changeCall, searchCall]);
  }

  get groups(): number[] {
    const { own = 0, all = [] } = this.parts.backend.cluster?.groups ?? {};
    return [...new Set([own, ...all.map(({ group }) => group)])].sort((one, other) => one - other);
  }

  async ids(): Promise<string[]> {
    const { backend } = this.parts;
    if (backend.cluster === null) return [(await backend.status()).nodeId];
    return allNodesOf(backend.cluster).map(({ nodeId }) => nodeId);
  }

  async inGroup<In, Out>(group: number, call: PeerCall<Parts, In, Out>, request: In): Promise<Out> {
    const { cluster } = this.parts.backend;
    if (cluster === null) return call.run(this.parts, request, new AbortController().signal);
    try {
      return await cluster.peers.atGroup<In, Out>(group, call, ...([request] as never));
    } catch (error) {
      if (!isStrongroomError(error, "PEER_BEHIND")) throw error;
      const why = `the leader of group ${group} is starting`;
      throw new StrongroomError("AUDIT_RULE_REFUSED", why);
    }
  }

  async search(nodeId: string, search: KeySearch, signal: AbortSignal) {
    const { cluster } = this.parts.backend;
    if (cluster === null || nodeId === cluster.self.nodeId)
      return searchCall.run(this.parts, search, signal);
    const node = allNodesOf(cluster).find((one) => one.nodeId === nodeId);
    if (node === undefined) throw notSearched("it is not a node of this cluster");
    try {
      return await cluster.peers.atNode(node, searchCall, search, { signal });
    } catch (error) {
      if (isStrongroomError(error, "PEER_BEHIND")) throw notSearched("it is starting");
      throw isStrongroomError(error, "PEER_UNREACHABLE") ? notSearched("it is not running") : error;
    }
  }
}

/** Converts the errors of a method for the wire. */
const handler =
  <In, Out>(work: (request: In, context: HandlerContext) => Promise<Out>) =>
  (request: In, context: HandlerContext): Promise<Out> =>
    work(request, context).catch((error) => {
      throw wireError(error);
    });

export function auditHandlers(
  backend: Parts["backend"],
  data: DataDeps,
  audit: Audit,
): ServiceImpl<typeof AuditService> {
  const nodes = new Nodes({ ...data, backend });
  const note = ({ method, values }: HandlerContext, more: Partial<AuditEvent>): void =>
    audit.note({ event: "admin", what: method.name, ...values.get(callerKey), ...more });
  return {
    listAuditRules: handler(async () => {
      const { groups } = nodes;
      const lists = groups.map(async (group) =>
        (await nodes.inGroup(group, listCall, null)).map(({ users, keys, ...access }) => ({
          group,
          users: Buffer.from(users, "latin1"),
          keys: Buffer.from(keys, "latin1"),
          ...access,
        })),
      );
      return { groups, patterns: (await Promise.all(lists)).flat() };
    }),
    changeAuditRule: handler(async ({ users, keys, reads, writes }, context) => {
      const change = { users: latin1(users), keys: keys.map(latin1), reads, writes };
      checkChange(change);
      let changed = false;
      for (const group of nodes.groups)
        for (const { subject = "", detail } of await nodes.inGroup(group, changeCall, change)) {
          note(context, { subject, detail: { ...detail, group } });
          changed = true;
        }
      const pattern = new NamePattern(change.users);
      const names = backend.engine.users.all
        .filter((user) => !isAuditRule(user))
        .map(({ name }) => Buffer.from(name, "latin1"));
      return { changed, hasUsers: names.some((name) => selects(pattern, name, 0, name.length)) };
    }),
    listAuditNodes: handler(async () => ({ nodeIds: await nodes.ids() })),
    searchAuditLog: handler(async ({ nodeId, key, sinceMs, publicKeys, cursor }, context) => {
      if (!publicKeys.every(isPublicKey))
        throw new StrongroomError("ADMIN_REQUEST_INVALID", "a public key is not 64 hex digits");
      note(context, {});
      const search = { key: Buffer.from(key), sinceMs, publicKeys, cursor };
      // The schema's arrays are mutable.
      return (await nodes.search(nodeId, search, context.signal)) as never;
    }),
  };
}
