/**
 * Gives the audit log the rules for access to data, and the tags that stand for key names. A tag is
 * the first 8 bytes of an HMAC-SHA-256 under a key derived from the index key, because any other
 * key is retired by a restore or an erasure, just when the history is needed. See
 * docs/formats/audit.md.
 * @module
 */
import type { RuleScope } from "../audit/access/findings.ts";
import type { AccessSource } from "../audit/access/rule-lines.ts";
import { allNodesOf } from "../replica/api/all-nodes.ts";
import type { ClusterView } from "../replica/api/peer-api.ts";
import type { Replica } from "../replica/replica.ts";
import { reads, readsAndWrites, writes } from "../state/acl/access.ts";
import { type AuditRules, rulePrefix, selects } from "../state/acl/audit-rules.ts";
import { KeyPattern } from "../state/acl/patterns.ts";

const tag = Buffer.alloc(8);
const prefixBytesMax = 64;

export class NodeAccessSource implements AccessSource {
  readonly #current: () => Replica;
  readonly #cluster: ClusterView | null;
  #tagged: { readonly rules: AuditRules; readonly patterns: RuleScope[] } | null = null;

  /** @param current - A member replaces its replica when it reopens its data. */
  constructor(current: () => Replica, cluster: ClusterView | null) {
    this.#current = current;
    this.#cluster = cluster;
  }

  tagOf(buffer: Buffer, start: number, end: number): string | null {
    const { node, control } = this.#current();
    const keyId = control.active("index")?.id ?? node.keeper.document.clear?.keyId ?? 0;
    const mac = node.keystore.auditNames(keyId);
    mac?.sign(buffer, start, end - start, tag, 0, tag.length);
    return mac && tag.toString("hex");
  }

  #scopeOf(users: string, keys: KeyPattern, isPresent: boolean): RuleScope | null {
    const text = Buffer.from(`${rulePrefix}${users} ${keys.rule}`, "latin1");
    const tag = this.tagOf(text, 0, text.length);
    const kinds = { reads: (keys.allows & reads) !== 0, writes: (keys.allows & writes) !== 0 };
    return tag === null ? null : { tag, users, ...kinds, isPresent };
  }

  patterns(): readonly RuleScope[] | null {
    const rules = this.#current().engine.users.auditRules;
    if (this.#tagged?.rules === rules) return this.#tagged.patterns;
    const patterns = rules.patterns.map(({ users, keys }) => this.#scopeOf(users.text, keys, true));
    if (!patterns.every((one) => one !== null)) return null;
    this.#tagged = { rules, patterns };
    return patterns;
  }

  scopesOf(key: Buffer): RuleScope[] {
    const { patterns } = this.#current().engine.users.auditRules;
    const name = key.toString("latin1", 0, prefixBytesMax);
    const texts = [
      name,
      ...Array.from({ length: name.length + 1 }, (_, n) => `${name.slice(0, n)}*`),
    ];
    const likely = texts.flatMap((text) =>
      [readsAndWrites, reads, writes].map((allows) => new KeyPattern(text, allows)),
    );
    const scopeOf = (users: string, keys: KeyPattern, isPresent: boolean) =>
      (selects(keys, key, 0, key.length) && this.#scopeOf(users, keys, isPresent)) || [];
    return [
      ...patterns.flatMap(({ users, keys }) => scopeOf(users.text, keys, true)),
      ...likely.flatMap((keys) => scopeOf("*", keys, false)),
    ];
  }

  nodeIds(): string[] {
    const own = this.#current().node.keeper.document.nodeId;
    return this.#cluster === null ? [own] : allNodesOf(this.#cluster).map(({ nodeId }) => nodeId);
  }

  get hasRule(): boolean {
    return this.#current().engine.users.auditRules.keys.length > 0;
  }

  deletedYoungLines(): void {
    this.#current().node.alarm("audit-lines-deleted", "the log has reached its size limit");
  }

  watch(changed: () => void): void {
    const userChanged = (name: string): void => {
      if (name.startsWith(rulePrefix)) changed();
    };
    this.#current().engine.attach({ userChanged });
  }
}
