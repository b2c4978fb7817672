/**
 * The headings under which `--help` lists the settings.
 * @module
 */

export const basicsHeading = "Basics:";

/** In the order of the help text. A setting belongs to the first section that matches its name. */
const sections: readonly (readonly [heading: string, names: RegExp])[] = [
  [basicsHeading, /^(port|bind|data-dir|state-dir|kek|cache-bytes|log-level)$/],
  ["Encryption and keys:", /^(encryption|rotate-.*|erase-within|lock-without-kek|compress)$/],
  ["Access and audit:", /^(requirepass|aclfile|protected-mode|enable-debug-command|audit-.*)$/],
  ["Connections and TLS:", /^(tls-.*|unixsocket.*|maxclients|timeout|tcp-keepalive)$/],
  [
    "Data and limits:",
    /^(databases|maxmemory.*|notify-.*|(index|value)-bytes-max|work-budget|busy-reply-threshold)$/,
  ],
  ["Search:", /^search-/],
  ["Storage:", /^(appendfsync|cache-warmup|flush-.*|scrub-interval|segment-bytes|log-file-bytes)$/],
  ["Backup:", /^backup/],
  ["Console, metrics and health checks:", /^(admin-.*|health-.*|accept-risk)$/],
  ["Cluster:", /^(etcd(-dir|-program)?|founders|groups?|cluster-.*|node-id|peer-.*|announce.*)$/],
  ["Failover:", /^(keep-leader|failure-timeout|copies|confirm-reads)$/],
  ["Connections to etcd:", /^(etcd-|directory-etcd)/],
  ["Sentinel clients:", /^sentinel-/],
  ["SQS queues:", /^sqs-/],
  ["Redis replicas:", /^redis-replicas/],
  ["Repair:", /^(skip-entry|rebuild-sidecar|clock)$/],
];

const otherHeading = "Other options:";

/** Groups the names of settings by their heading, in the order of the help text. */
export function bySection<Name extends string>(names: readonly Name[]): Map<string, Name[]> {
  const headingOf = (name: string): string =>
    sections.find(([, pattern]) => pattern.test(name))?.[0] ?? otherHeading;
  const headings = [...sections.map(([heading]) => heading), otherHeading];
  const grouped = Map.groupBy(names, headingOf);
  return new Map(headings.map((heading) => [heading, grouped.get(heading) ?? []]));
}
