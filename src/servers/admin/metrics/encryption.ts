/**
 * Encryption metrics: the number of encryptions and failures, the data under each key,
 * re-encryption progress and KEK health. The labels are key and KEK ids, states and error codes.
 * @module
 */
import { errorTable, parseError } from "../../../base/errors.ts";
import type { KekInfo, KeyInfo, RewriteInfo } from "../../../replica/api/key-api.ts";
import {
  counter,
  countsBy,
  type Family,
  gauge,
  type Sample,
  type Snapshot,
  sample,
} from "./family.ts";

const keyed = (read: (key: KeyInfo) => number) => (snapshot: Snapshot) =>
  snapshot.keyring.keys.map((key) => {
    const { id, purpose, state } = key;
    return sample({ key_id: String(id), purpose, state }, read(key));
  });

/** Two KEKs that failed to open may have the same name. Report the unhealthy one. */
const kekked = (read: (kek: KekInfo) => number) => (snapshot: Snapshot) => {
  const worst = new Map<string, KekInfo>();
  for (const kek of snapshot.keyring.keks)
    if (worst.get(kek.id)?.healthy !== false) worst.set(kek.id, kek);
  return [...worst.values()].map((kek): Sample => {
    return sample({ kek: kek.id, provider: kek.provider }, read(kek));
  });
};

const rewritten = (read: (rewrite: RewriteInfo) => number) => (snapshot: Snapshot) =>
  snapshot.keyring.rewrites.map((rewrite) =>
    sample({ key_id: String(rewrite.keyId) }, read(rewrite)),
  );

/** True for a permanent failure, such as a deleted key file or a KMS that refuses access. */
function isLost({ healthy, reason }: KekInfo): boolean {
  const failure = healthy ? null : parseError(reason);
  return failure !== null && !errorTable[failure.code].retryable;
}

const noFailure = ({ id }: KekInfo): [string, number] => [id, 0];

const yes = (is: boolean): number => (is ? 1 : 0);

const envelopes: readonly Family[] = [
  gauge("strongroom_encryption_enabled", "1 if the database has encryption keys", ({ keyring }) =>
    yes(keyring.bootstrapped),
  ),
  gauge(
    "strongroom_encryption_envelope_enabled",
    "1 if new data in the store or log is encrypted",
    ({ keyring }) => [
      sample({ surface: "store" }, yes(keyring.storageCutover > 0)),
      sample({ surface: "log" }, yes(keyring.logCutover > 0)),
    ],
  ),
  counter(
    "strongroom_encryption_seals_total",
    "Encryptions: log entries and flushed records",
    ({ node: { envelopes: of } }) => [
      sample({ surface: "log" }, of.log.seals),
      sample({ surface: "store" }, of.store.seals),
    ],
  ),
  counter(
    "strongroom_encryption_opens_total",
    "Decryptions: replayed log entries and read records",
    ({ node: { envelopes: of } }) => [
      sample({ surface: "log" }, of.log.opens),
      sample({ surface: "store" }, of.store.opens),
    ],
  ),
  counter(
    "strongroom_encryption_failures_total",
    "Records that could not be decrypted, by error code",
    (all) => countsBy("code", all.node.failures),
  ),
  counter(
    "strongroom_encryption_halts_total",
    "Number of times the node halted at a log entry",
    ({ node }) => node.alarms.get("halted") ?? 0,
  ),
];

const keys: readonly Family[] = [
  gauge("strongroom_encryption_active_key", "Id of the key that encrypts new data", (all) =>
    Object.entries(all.keyring.active).map(([purpose, id]) => sample({ purpose }, id)),
  ),
  gauge("strongroom_encryption_keys", "Number of keys by purpose and state", ({ keyring }) => {
    const counts = new Map<string, Sample>();
    for (const { purpose, state } of keyring.keys) {
      const before = counts.get(`${purpose} ${state}`)?.value ?? 0;
      counts.set(`${purpose} ${state}`, sample({ purpose, state }, before + 1));
    }
    return [...counts.values()];
  }),
  gauge(
    "strongroom_encryption_key_bytes",
    "Bytes on disk under a key; key 0 means unencrypted",
    keyed(({ bytes }) => bytes),
  ),
  gauge(
    "strongroom_encryption_key_records",
    "Records or entries on disk under a key",
    keyed(({ records }) => records),
  ),
  gauge(
    "strongroom_encryption_key_writes_left",
    "Writes left before the node rotates the key",
    keyed(({ writesLeft }) => writesLeft),
  ),
  gauge(
    "strongroom_encryption_key_created_timestamp_seconds",
    "Creation time of the key; 0 if unknown",
    keyed(({ createdMs }) => createdMs / 1000),
  ),
  gauge(
    "strongroom_encryption_key_keks",
    "Number of KEKs that wrap a key",
    keyed(({ kekIds }) => kekIds.length),
  ),
  gauge(
    "strongroom_encryption_registry_rows",
    "Rows in the writer registry",
    ({ keyring }) => keyring.writers.length,
  ),
  gauge(
    "strongroom_encryption_open_sessions",
    "Sessions that may write",
    ({ keyring }) => keyring.writers.filter(({ open }) => open).length,
  ),
  gauge(
    "strongroom_encryption_sidecar_usable",
    "1 if the keyring file is up to date",
    ({ capability }) => yes(capability.sidecarPresent && capability.sidecarUsable),
  ),
];

const rewrites: readonly Family[] = [
  gauge(
    "strongroom_encryption_rewrite_running",
    "1 while re-encryption is running",
    rewritten(({ state }) => yes(state === "running")),
  ),
  gauge(
    "strongroom_encryption_rewrite_total_bytes",
    "Bytes under the key when re-encryption started",
    rewritten(({ bytesTotal }) => bytesTotal),
  ),
  gauge(
    "strongroom_encryption_rewrite_done_bytes",
    "Bytes re-encrypted so far",
    rewritten(({ bytesDone }) => bytesDone),
  ),
  gauge(
    "strongroom_encryption_rewrite_bytes_per_second",
    "Current re-encryption rate",
    rewritten(({ currentBytesPerSecond }) => currentBytesPerSecond),
  ),
  gauge(
    "strongroom_encryption_rewrite_eta_seconds",
    "Estimated remaining time; -1 if unknown",
    rewritten(({ etaMs }) => (etaMs < 0 ? -1 : etaMs / 1000)),
  ),
];

const keks: readonly Family[] = [
  gauge(
    "strongroom_encryption_kek_healthy",
    "1 if the last health check of a KEK succeeded",
    kekked(({ healthy }) => yes(healthy)),
  ),
  gauge(
    "strongroom_encryption_kek_lost",
    "1 if a KEK has failed permanently, so that the node could not use it after a restart",
    kekked((kek) => yes(isLost(kek))),
  ),
  gauge(
    "strongroom_encryption_kek_latency_seconds",
    "Duration of the last health check",
    kekked(({ latencyMs }) => latencyMs / 1000),
  ),
  gauge(
    "strongroom_encryption_kek_checked_timestamp_seconds",
    "Time of the last health check; 0 if there was none",
    kekked(({ checkedMs }) => checkedMs / 1000),
  ),
  counter("strongroom_encryption_kek_failures_total", "Failed health checks of a KEK", (all) =>
    countsBy("kek", new Map([...all.keyring.keks.map(noFailure), ...all.kekFailures])),
  ),
];

export const encryptionFamilies: readonly Family[] = [...envelopes, ...keys, ...rewrites, ...keks];
