/**
 * The layers of the source code. A module may only import from lower layers, or from its own
 * folder. This file also lists which folders may use I/O, clocks and packages.
 * @module
 */

/**
 * The contents of a folder, from the lowest layer to the highest. Members of one layer may not
 * import each other. "" stands for all other files directly in the folder.
 */
const orders: Readonly<Record<string, readonly (readonly string[])[]>> = {
  src: [
    ["base", "proto"],
    ["platform", "resp", "audit"],
    ["crypto"],
    ["formats"],
    ["state", "storage", "control"],
    ["settings", "stored-settings"],
    ["replica", "import"],
    ["key-management"],
    ["cluster"],
    ["backup"],
    ["redis-replicas"],
    ["node"],
    ["servers"],
    ["setup"],
    ["cli", "library"],
    ["bin", "index.ts"],
  ],
  console: [["api"], ["ui"], ["pages"], ["shell"], [""]],
  "src/platform": [["native"], ["crypto", "process"], ["disk"], ["volumes"], ["net"], ["objects"]],
  "src/crypto": [[""], ["kek"]],
  "src/formats": [
    ["files", "codec"],
    ["sealed", "backup"],
  ],
  "src/state": [["keyspace", "lua"], ["json"], ["search"], ["commands"], ["acl"], ["machine"]],
  "src/state/keyspace": [
    ["deletions.ts", "errors.ts", "memory-limits.ts"],
    ["pages"],
    ["budget.ts", "element-limit.ts", "encoding-limits.ts"],
    ["byte-strings.ts", "execution.ts"],
    ["members.ts"],
    ["collections.ts"],
    ["stored-rows.ts"],
    ["api.ts", "index-rows.ts", "streams"],
    ["resident"],
    ["removal.ts"],
    ["implied-events.ts"],
    ["types", "slots"],
    ["dry-run"],
    [""],
  ],
  "src/state/search": [
    ["structures", "text"],
    ["expressions"],
    ["schema"],
    ["vectors"],
    ["documents"],
    ["index"],
    ["query"],
    ["aggregation"],
    [""],
  ],
  "src/storage": [["log", "store"]],
  "src/storage/log/etcd": [
    ["client"],
    ["format"],
    ["group"],
    ["leader", "directory", "members"],
    [""],
  ],
  "src/storage/store/segments": [
    ["format", "index"],
    ["worker"],
    ["state"],
    ["read", "recovery"],
    ["flush"],
    ["compaction"],
    [""],
  ],
  "src/stored-settings": [[""], ["startup"]],
  "src/replica": [
    ["peers"],
    ["api", "records"],
    ["files"],
    ["counters", "flush", "keystate"],
    ["propose"],
    ["eviction", "prepare", "reply", "search", "shared"],
    ["apply", "read"],
    [""],
  ],
  "src/backup": [[""], ["read"], ["write"]],
  "src/servers": [[""], ["redis", "sqs"], ["admin"], ["net", "peers"]],
  "src/servers/sqs": [["errors.ts"], ["protocol"], [""], ["actions"], ["service"]],
  "src/servers/redis": [[""], ["monitor", "config"], ["connection"], ["commands"], ["server"]],
};

/** The member of `folder` that contains `path`, and its layer. The layer is -1 if it has none. */
function placeIn(folder: string, path: string): { member: string; layer: number } {
  const order = orders[folder];
  const [name, ...rest] = path.slice(folder.length + 1).split("/");
  const member = rest.length > 0 || order.flat().includes(name) ? name : "";
  return { member, layer: order.findIndex((layer) => layer.includes(member)) };
}

function orderedFoldersOf(path: string): string[] {
  return Object.keys(orders).filter((folder) => path.startsWith(`${folder}/`));
}

/** True if each ordered folder above a module has a layer for it. */
export function hasLayer(path: string): boolean {
  return orderedFoldersOf(path).every((folder) => placeIn(folder, path).layer >= 0);
}

/** The folders that encrypt and store data. They can be audited without any knowledge of Redis. */
const core = ["crypto", "formats", "control", "storage"];

/** Search and queues are built on the engine, which knows them only at `featureHooks`. */
const features = [
  ...["state/search", "state/commands/search", "replica/search"],
  ...["state/commands/queues", "replica/queue-maintenance.ts"],
];

/** The only modules of the engine, up to `node`, that may import `features`. */
export const featureHooks = [
  "backup/read/find.ts",
  "cluster/doctor/running-digest.ts",
  "key-management/erasure/search.ts",
  "key-management/erasure/writes.ts",
  "node/peer-calls.ts",
  "node/restore/export.ts",
  "node/restore/index-commands.ts",
  "replica/api/queue-api.ts",
  "replica/maintenance.ts",
  "replica/read/read-runner.ts",
  "replica/replica.ts",
  "state/commands/command.ts",
  "state/commands/scripting/limits.ts",
  "state/commands/table.ts",
  "state/commands/timeseries/label-query.ts",
  "state/commands/timeseries/options.ts",
  "state/machine/machine.ts",
];

/** True if this is an import of search or queues by the rest of the engine. */
export function importsFeature(from: string, to: string): boolean {
  return isIn(from, ["state", ...nodeFolders]) && !isIn(from, features) && isIn(to, features);
}

/** True if one module may import another one. Both paths start at the repository's root. */
export function mayImport(from: string, to: string): boolean {
  if (isIn(from, core) && isIn(to, ["resp"])) return false;
  if (isIn(from, ["index.ts"]) && isIn(to, ["cli"])) return false;
  return orderedFoldersOf(from)
    .filter((folder) => to.startsWith(`${folder}/`))
    .every((folder) => {
      const importer = placeIn(folder, from);
      const imported = placeIn(folder, to);
      return importer.member === imported.member || imported.layer < importer.layer;
    });
}

/** True if `path` is one of these folders or files of `src`, or lies below one. */
function isIn(path: string, places: readonly string[]): boolean {
  return places.some((place) => `${path}/`.startsWith(`src/${place}/`));
}

const nodeFolders = ["replica", "key-management", "cluster", "backup", "redis-replicas", "node"];
const programFolders = ["setup", "index.ts", "cli", "bin"];

/** Folders that may use Node's sockets, processes and timers directly. */
const foldersWithIo = [
  ...["platform", "import", "library", "servers/admin", "servers/net", "servers/peers"],
  ...nodeFolders,
  ...programFolders,
];

/** Built-in modules without I/O, clocks or randomness: allowed everywhere. */
const pureModules = ["node:assert", "node:buffer", "node:util"];

/** Built-in modules that these folders may import, besides `foldersWithIo`. */
const builtinFolders: Readonly<Record<string, readonly string[]>> = {
  "node:crypto": ["crypto", "audit", "servers/sqs"],
  "node:zlib": ["audit", "crypto", "formats", "storage", "servers/sqs"],
  "node:path": ["crypto/kek", "audit", "formats/files", "storage"],
};

/** True if the module at `path` may import this built-in module. */
export function mayImportBuiltin(path: string, name: string): boolean {
  if (pureModules.includes(name)) return true;
  return isIn(path, [...foldersWithIo, ...(builtinFolders[name] ?? [])]);
}

/** Packages, with the only folders that may import them. */
const packageFolders: Readonly<Record<string, readonly string[]>> = {
  "@bufbuild/protobuf": ["proto", "servers/admin", "storage/log/etcd/client"],
  "@bufbuild/protobuf/codegenv2": ["proto"],
  "@bufbuild/protobuf/wire": ["servers/admin", "storage/log/etcd/client"],
  "@connectrpc/connect": ["servers/admin"],
  "@connectrpc/connect-node": ["servers/admin"],
  "@noble/hashes/legacy.js": ["platform/crypto"],
  "@orama/stemmers/*": ["state/search/text"],
  "@peculiar/*": ["platform/crypto"],
  porter2: ["state/search/text"],
  "@prometheus-io/client": ["servers/admin"],
  "@aws-sdk/client-kms": ["crypto/kek"],
  "@aws-sdk/client-s3": ["platform/objects"],
  "@azure/identity": ["crypto/kek"],
  "@azure/keyvault-keys": ["crypto/kek"],
  "@google-cloud/kms": ["crypto/kek"],
  commander: ["cli"],
  pino: ["platform", "servers/admin", "servers/net", ...nodeFolders, ...programFolders],
};

/** True if the module at `path` may import this package. */
export function mayImportPackage(path: string, name: string): boolean {
  return isIn(path, packageFolders[name] ?? packageFolders[name.replace(/[^/]+$/, "*")] ?? []);
}

const clocksAndChance: readonly RegExp[] = [
  /\bDate\.now\b/,
  /\bnew Date\(\)/,
  /\bTemporal\b/,
  /\bMath\.random\b/,
  /\bperformance\b\./,
  /\bprocess\.hrtime\b/,
  /\brandom(Bytes|FillSync|Fill|Int|UUID)\b/,
  /\bgetRandomValues\b/,
  /(?<![.\w])(setTimeout|setInterval|setImmediate|queueMicrotask)\(/,
];

const processState: readonly RegExp[] = [/\bprocess\.\w/, /(?<![.\w])fetch\(/];

/** Their results differ between CPUs or versions of Node.js, so replicas would diverge. */
const platformDependent: readonly RegExp[] = [
  /\bMath\.(a?(sin|cos|tan)h?|atan2|cbrt|exp|expm1|hypot|log(2|10|1p)?|pow)\b/,
  /\.(localeCompare|normalize|toLocale\w+)\(/,
  /\bIntl\./,
  /\bDate\.parse\b/,
  // Unicode never changes the set of control characters.
  /\\[pP]\{(?!Cc\})/,
  // The functions of the search tokenizer. The methods are safe on one character per byte.
  /(?<![.\w])to(Lower|Upper)Case\b/,
];

/** Search indexes and queries are local to each node. */
const isReplicated = (path: string): boolean =>
  isIn(path, ["state", "control", "formats"]) &&
  !isIn(path, ["state/search"]) &&
  !path.endsWith("commands/search/info.ts");

/** Global names that the module at `path` must not use. */
export function forbiddenNames(path: string): readonly RegExp[] {
  if (isReplicated(path)) return [...clocksAndChance, ...processState, ...platformDependent];
  if (isIn(path, foldersWithIo)) return [];
  if (isIn(path, ["crypto/kek", "servers/redis"])) return clocksAndChance;
  return [...clocksAndChance, ...processState];
}
