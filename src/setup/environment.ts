/**
 * Decides which `STRONGROOM_…` variables are recognized. A node refuses unknown ones, because a
 * misspelt setting would silently have its default value. Other commands also see the operator's
 * own variables, so they refuse only a near miss of one that they read. Kubernetes sets variables
 * of this form for a Service whose name starts with `strongroom`; these are not settings.
 * @module
 */
import { editDistance } from "../base/edit-distance.ts";
import { splitSpec } from "../crypto/kek/spec.ts";
import { environmentName } from "../settings/spec.ts";
import { findSetting, settingNames } from "../settings/table.ts";
import { invalid } from "./parse.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const prefix = "STRONGROOM_";

/**
 * Variables that are not settings, including those used by this repository's tests and benchmarks.
 */
const otherSecrets = [
  "HOME_PASSWORD",
  "PKCS11_PIN",
  "SOURCE_PASSWORD",
  "TO_PASSWORD",
  "USER_PASSWORD",
].map((name) => prefix + name);
const plain = ["CONFIG", "IMAGE_ROOT", "NATIVE", "PROGRAM_DIR"].map((name) => prefix + name);
const others = [...plain, ...otherSecrets];
const ofTests = [
  ...["FAULT_SECONDS", "MUTATOR", "OTHER_KEK", "SEED", "SEEDS"],
  ...["TEST_DIR", "TEST_KEK", "TEST_KEK_2", "TEST_KEYS", "TEST_LONG", "TEST_MINUTES"],
  "TEST_STEPS",
];

const secrets = settingNames.filter((name) => findSetting(name)?.secret).map(environmentName);
const secretFiles = [...secrets, ...otherSecrets].map((name) => `${name}_FILE`);
const suggested = [...settingNames.map(environmentName), ...others, ...secretFiles];
const known = new Set([...suggested, ...ofTests.map((name) => prefix + name)]);

/**
 * True if Kubernetes sets the variable for a Service, such as `STRONGROOM_PORT=tcp://10.0.0.1:6380`
 * for the Service `strongroom`, or `STRONGROOM_ADMIN_SERVICE_HOST` for `strongroom-admin`.
 * https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
 */
export function isServiceVariable(name: string, value: string): boolean {
  if (/^STRONGROOM_(SERVICE|PORT)_/.test(name)) return true;
  if (/_SERVICE_(HOST|PORT(_\w+)?)$/.test(name)) return true;
  if (/_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name)) return true;
  return name.endsWith("_PORT") && /^(tcp|udp|sctp):\/\//.test(value);
}

function unknownIn(environment: Environment, keks: readonly string[]): string[] {
  const ofKeks = keks
    .map(splitSpec)
    .flatMap(({ scheme, rest }) => (scheme === "env" ? [rest, `${rest}_FILE`] : []));
  return Object.keys(environment)
    .filter((name) => !known.has(name) && !ofKeks.includes(name))
    .filter((name) => !isServiceVariable(name, environment[name] ?? ""));
}

function nearestTo(name: string): string {
  const ranked = suggested.map((one) => ({ one, far: editDistance(name, one) }));
  return ranked.reduce((best, next) => (next.far < best.far ? next : best)).one;
}

/**
 * @param keks - The configured KEKs. Those of the form `env:NAME` also refer to variables.
 * @throws CONFIG_INVALID for an unknown variable.
 */
export function checkEnvironment(environment: Environment, keks: readonly string[]): void {
  const name = unknownIn(environment, keks).find((one) => one.startsWith(prefix));
  if (name !== undefined) throw invalid(name, `unknown variable; did you mean ${nearestTo(name)}?`);
}

/** These choose the node, so a command that misses one acts on another database. */
const ofPlace = ["DATA_DIR", "STATE_DIR", "CONFIG"].map((name) => prefix + name);

const letters = (name: string): string => name.toUpperCase().replace(/[^A-Z\d]/g, "");
const stem = (name: string): string =>
  letters(name).replace(/(DIRECTORY|DIR|FOLDER|PATH|FILE)$/, "");

function isNearMiss(name: string, wanted: string): boolean {
  const distance = editDistance(letters(name), letters(wanted));
  if (ofPlace.includes(wanted)) return distance <= 2 || stem(name) === stem(wanted);
  // A short name, such as KEK, is only one letter away from names that an operator may choose.
  return distance <= (wanted.length - prefix.length > 4 ? 1 : 0);
}

/**
 * @param read - The variables that the command would read if they were set.
 * @param keks - As for `checkEnvironment`.
 * @throws CONFIG_INVALID if one of them is not set, but a variable with almost its name is.
 */
export function checkNearMisses(
  environment: Environment,
  read: readonly string[],
  keks: readonly string[],
): void {
  const unset = read.filter((name) => environment[name] === undefined);
  // Comparing every variable with every setting would slow down each start.
  const similar = unknownIn(environment, keks).filter((name) => /^s/i.test(name));
  for (const name of similar) {
    const wanted = unset.find((one) => isNearMiss(name, one));
    if (wanted !== undefined) throw invalid(name, `unknown variable; did you mean ${wanted}?`);
  }
}
