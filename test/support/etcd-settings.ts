/**
 * Adapts the etcd members of `npm run cluster` to tests, which share a busy machine.
 * @module
 */

/** The paths of PEM files. */
export interface EtcdTlsFiles {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** The flags for mutual TLS, both with clients and between the members. */
export function tlsFlags({ ca, cert, key }: EtcdTlsFiles): string[] {
  return ["--", "--peer-"].flatMap((prefix) => [
    `${prefix}cert-file=${cert}`,
    `${prefix}key-file=${key}`,
    `${prefix}trusted-ca-file=${ca}`,
    `${prefix}client-cert-auth`,
  ]);
}

/**
 * Settings for every etcd that a test starts, whether directly or through `npm run cluster`. The
 * first one only saves CPU time.
 */
export const etcdEnvironment = {
  ETCD_BCRYPT_COST: "4",
  // etcd 3.6 can panic if an election starts while it replays more than 100 entries without a
  // snapshot ("error scanning unapplied entries"), which happens on a busy machine.
  ETCD_SNAPSHOT_COUNT: "100",
};
