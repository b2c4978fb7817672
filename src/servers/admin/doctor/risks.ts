/**
 * Risks: ways in which a working database is set up unsafely. Each node finds its own
 * (`setup/risks.ts`), because they depend on its settings and disks. See
 * docs/design/administration.md#alarms.
 * @module
 */

/** The risks, by the names that `--accept-risk` and the metrics use, with their alarm areas. */
export const riskAreas = {
  "kek-with-data": "encryption",
  "kek-with-backup": "encryption",
  "kek-on-same-disk": "encryption",
  "single-kek": "encryption",
  "old-key": "encryption",
  "plaintext-in-etcd": "encryption",
  "erased-in-etcd": "encryption",
  "visible-structure": "encryption",
  "redis-files": "encryption",
  swap: "encryption",
  "no-password": "access",
  "user-without-password": "access",
  "overruled-option": "access",
  "no-tls": "access",
  "sqs-without-tls": "access",
  "sentinel-without-tls": "access",
  "etcd-without-tls": "access",
  "certificate-expiry": "access",
  "no-audit-log": "access",
  "short-audit-log": "access",
  "state-on-data-disk": "access",
  "no-backup": "backup",
  "backup-on-data-disk": "backup",
  "backup-unchecked": "backup",
  "no-drill": "backup",
  "old-feature-level": "service",
  "near-limit": "service",
  "little-memory": "service",
  "unfinished-import": "service",
} as const;

export type RiskName = keyof typeof riskAreas;

export interface Risk {
  readonly name: RiskName;
  /**
   * `critical` means that the data is currently exposed, or that connections fail. `serious` and
   * `critical` risks are also logged at startup.
   */
  readonly level: "critical" | "serious" | "advisory";
  /**
   * The problem and its remedy. They are visible with the read token, so they contain no paths or
   * users.
   */
  readonly what: string;
  readonly todo: string;
}

/** Returns a node's current risks, except for the accepted ones. */
export type RiskSource = () => readonly Risk[];

/** The text of the risk `erased-in-etcd`, which `erase` and the console also show. */
export function erasedInEtcd(kekIds: readonly string[]): Pick<Risk, "what" | "todo"> {
  const keks = `${kekIds.length === 1 ? "KEK" : "KEKs"} ${kekIds.join(", ")}`;
  return {
    what: `erased data may remain in etcd's files, where the current ${keks} can decrypt it`,
    todo:
      "replace each such KEK with `strongroom keys rewrap --replace ID --by SPEC`, remove it " +
      "from the configuration, and destroy it. A cluster from `cluster init` cleans these files " +
      "itself, and `strongroom erase status` shows what it is waiting for " +
      "(docs/operations/erasure.md#erasure-in-a-cluster)",
  };
}
