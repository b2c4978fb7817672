/**
 * The text that `serve` prints when clients can connect: the redis-cli command, the data directory,
 * and, for a new key file, the advice to copy it. Never prints a password.
 * @module
 */

import { parseBind } from "../../base/address.ts";
import { parseError } from "../../base/errors.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import { hasPassword, type Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";
import { everysecText } from "../status.ts";

export interface BannerFacts {
  readonly version: string;
  readonly settings: Settings;
  /** Absolute path of the data directory. */
  readonly dataDir: string;
  /** The non-TLS port, or 0 if there is none. */
  readonly port: number;
  readonly status: Pick<
    NodeStatus,
    "backup" | "primitives" | "encryption" | "state" | "haltReason" | "writesRefused"
  >;
  readonly context: Pick<CliContext, "environment" | "home">;
  /** True if this start created the database. */
  readonly created: boolean;
  /** The memory of the machine or container, and what the node accepts with it. */
  readonly memory?: Readonly<Record<"bytes" | "keysMax" | "valueBytesMax", number>> | undefined;
  /** The number of risks that were logged as warnings. */
  readonly seriousRisks?: number;
}

/** One of the node's addresses. Null if a client reaches it without naming a host. */
function otherHost(settings: Settings): string | null {
  const hosts = settings.bind.map((one) => parseBind(one).host);
  const defaults = ["127.0.0.1", "localhost", "0.0.0.0", "::"];
  return hosts.some((host) => defaults.includes(host)) ? null : hosts[0];
}

function sqsLines(settings: Settings): string[] {
  const host = otherHost(settings)?.replace(/.*:.*/, "[$&]") ?? "localhost";
  const ports = { http: settings["sqs-port"], https: settings["sqs-tls-port"] };
  return Object.entries(ports)
    .filter(([, port]) => port > 0)
    .map(
      ([scheme, port]) =>
        `  queues    aws sqs list-queues --endpoint-url ${scheme}://${host}:${port}`,
    );
}

function sentinelLines({ "sentinel-port": port, "sentinel-name": names }: Settings): string[] {
  return port === 0 ? [] : [`  sentinel  port ${port}, master name ${names.join(" or ")}`];
}

function memoryLines({ memory }: BannerFacts): string[] {
  if (memory === undefined) return [];
  const [all, value] = [memory.bytes, memory.valueBytesMax].map((bytes) => bytes / 2 ** 20);
  const room = `${memory.keysMax} keys and values of up to ${Number(value.toFixed(2))} MiB`;
  return [`  memory    ${Math.ceil(all)} MiB, for ${room}`];
}

function connectLine({ settings, port }: BannerFacts): string {
  const password = hasPassword(settings) ? " --askpass" : "";
  const other = otherHost(settings);
  const host = other === null ? "" : ` -h ${other}`;
  if (port > 0) return `redis-cli${host} -p ${port}${password}`;
  if (settings.unixsocket !== undefined) return `redis-cli -s ${settings.unixsocket}${password}`;
  return `redis-cli${host} -p ${settings["tls-port"]} --tls${password}`;
}

/** Only a global installation puts the program on the PATH of the user's shell. */
function programName({ environment }: BannerFacts["context"]): string {
  if (environment.npm_package_name === "strongroom") return "npm run strongroom --";
  return environment.npm_command === "exec" ? "npx strongroom" : "strongroom";
}

function commandLine(name: string, { context, dataDir, settings }: BannerFacts): string {
  const stateDir = settings["state-dir"];
  const own = stateDir === `${context.home}/.strongroom` ? "" : ` --state-dir ${stateDir}`;
  return `${programName(context)} ${name} --data-dir ${dataDir}${own}`;
}

/** Printed for a cluster member that cannot join at startup. */
export function waitingLines(version: string, { writesRefused }: BannerFacts["status"]): string[] {
  return [
    `Strongroom ${version} is WAITING: it accepts no clients`,
    `  reason    ${writesRefused}`,
    "  resolve   see docs/operations/etcd.md",
  ];
}

/** A node that refuses commands never reports that it is ready. */
function stateLines(facts: BannerFacts): string[] {
  const { state, haltReason, writesRefused } = facts.status;
  const name = `Strongroom ${facts.version}`;
  if (state === "waiting") return waitingLines(facts.version, facts.status);
  if (state === "halted")
    return [
      `${name} is HALTED: it refuses all commands`,
      `  reason    ${haltReason}`,
      "  resolve   see docs/operations/troubleshooting.md#the-node-is-halted",
    ];
  if (writesRefused === undefined) return [`${name} is ready`];
  const clock = parseError(writesRefused)?.code === "NODE_CLOCK_AHEAD";
  const trust = `${connectLine(facts)} CONFIG SET clock trusted`;
  return [
    `${name} REFUSES WRITES; it serves reads`,
    `  reason    ${writesRefused}`,
    ...(clock ? [`  resolve   check the time with \`date\`; if it is right: ${trust}`] : []),
  ];
}

const unsafeLine = "  WARNING   this setup is not safe: `strongroom health` lists the remedies";

/** The lines for standard output. */
export function banner(facts: BannerFacts): string[] {
  const { settings, status } = facts;
  const sealed = status.encryption ? "encrypted" : "NOT ENCRYPTED";
  const plain =
    status.primitives === "node"
      ? ["  note      native addon not available: encryption is slower; see docs/install.md"]
      : [];
  return [
    ...stateLines(facts),
    `  connect   ${connectLine(facts)}`,
    `       or   ${commandLine("cli", facts)}`,
    ...sqsLines(settings),
    ...sentinelLines(settings),
    `  console   ${commandLine("console", facts)}`,
    `  data      ${facts.dataDir} (${sealed}${facts.created ? ", new and empty" : ""})`,
    ...(settings.appendfsync === "always" ? [] : [`  writes    ${everysecText}`]),
    `  state     ${settings["state-dir"]}`,
    ...memoryLines(facts),
    ...settings.kek.map((spec) => `  key       ${spec}`),
    ...(status.backup === undefined ? [] : [`  backup    ${status.backup.destination}`]),
    ...plain,
    ...(facts.seriousRisks ? [unsafeLine] : []),
    "  stop      Ctrl-C, or SIGTERM",
  ];
}

/** Printed after `serve` has created a key file. */
export function newKeyAdvice(path: string): string[] {
  return [
    `Created a new key file: ${path} (32 bytes, readable only by you)`,
    "  Keep a copy in a safe place, separate from the data and its backups.",
    "  Without this file, nobody can read the data, not even you.",
    "",
  ];
}
