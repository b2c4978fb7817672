/**
 * CONFIG GET pattern ..., SET name value ..., RESETSTAT, REWRITE.
 * @module
 */

import { StrongroomError } from "../../../../base/errors.ts";
import { atStart } from "../../../../settings/spec.ts";
import { syntaxError } from "../../../../state/commands/errors.ts";
import { paidMatch } from "../../../../state/commands/glob.ts";
import { price } from "../../../../state/keyspace/budget.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import {
  applyGroupSettings,
  awaitFollowers,
  identityName,
  isOfGroup,
  mayStoreLater,
  setAfterExec,
  setForGroup,
} from "../../config/group.ts";
import { canonical, sharedKind } from "../../config/parameters.ts";
import type { SettingChange } from "../../config-api.ts";
import type { Call } from "../../context.ts";
import { actsAsOne, changeAll, changeOthers, defineGroupCall, okAfter } from "../../group-calls.ts";
import { serverBudget } from "../budget.ts";
import { adminFlags, bulkLatin1, command, container, forAllNodes } from "../define.ts";

const since = "2.0.0";

/**
 * Returns the names for the reply. A plain name keeps the client's spelling, whereas a pattern
 * yields the stored names.
 */
function namesOf({ server, args }: Call): string[] {
  const found = new Map<string, string>();
  const budget = serverBudget(server);
  const { names } = server.settings;
  for (let i = 0; i < args.count; i++) {
    budget.pay(names.length * price.argument);
    const asked = args.text(i);
    const lower = asked.toLowerCase();
    const pattern = /[[*?]/.test(asked) ? Buffer.from(lower, "latin1") : null;
    for (const name of names) {
      const fits =
        pattern === null ? name === lower : paidMatch(budget, pattern, Buffer.from(name));
      if (fits && !found.has(name)) found.set(name, pattern === null ? asked : name);
    }
  }
  return [...found.values()];
}

const get = command({
  name: "get",
  arity: -3,
  flags: adminFlags,
  since,
  summary: "Shows the parameters whose names match glob patterns",
  complexity: "O(parameters) per pattern",
  arguments: "parameter*",
  run: (call) => {
    const { server, reply } = call;
    const names = namesOf(call);
    reply.map(names.length);
    for (const name of names) {
      reply.bulkText(name);
      bulkLatin1(call, server.settings.get(name.toLowerCase()) ?? "");
    }
  },
});

function failed(name: string, why: string): CommandError {
  return new CommandError(
    `ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`,
  );
}

/** @throws CommandError for an unknown or duplicate name. */
function changesOf({ server, args }: Call): SettingChange[] {
  if (args.count % 2 !== 0) throw syntaxError();
  const changes: SettingChange[] = [];
  for (let i = 0; i < args.count; i += 2) {
    const name = args.text(i).toLowerCase();
    const isKnown = server.settings.names.includes(name);
    if (!isKnown && server.settings.isOfStart(name)) throw failed(name, atStart);
    if (!isKnown)
      throw new CommandError(
        `ERR Unknown option or number of arguments for CONFIG SET - '${args.text(i)}'`,
      );
    if (changes.some((change) => change.name === name))
      throw failed(args.text(i), "duplicate parameter");
    changes.push({ name, value: args.text(i + 1) });
  }
  return changes;
}

/**
 * Parameters about connections and their statistics. They are not stored for the group, because a
 * restart must remain able to undo a limit that locks out all clients.
 */
const connectionNames = new Set([
  "acllog-max-len",
  "client-output-buffer-limit",
  "client-query-buffer-limit",
  "latency-monitor-threshold",
  "latency-tracking",
  "latency-tracking-info-percentiles",
  "maxclients",
  "slowlog-log-slower-than",
  "slowlog-max-len",
  "tcp-keepalive",
  "timeout",
  "tracking-table-max-keys",
]);

const isForAllNodes = ({ server }: Call, { name }: SettingChange): boolean =>
  actsAsOne(server) && connectionNames.has(canonical(name));

export const configSetCall = defineGroupCall("config-set", ({ settings }, all: SettingChange[]) => {
  for (const { name, value } of all) {
    const why = connectionNames.has(canonical(name)) ? settings.set(name, value) : "unknown name";
    if (why !== null) throw new StrongroomError("ADMIN_REQUEST_INVALID", why);
    settings.rewriter.touch(canonical(name));
  }
});

const isShared = (name: string): boolean => sharedKind(name) !== undefined;

/** @throws CommandError for an invalid value for a parameter that all replicas share. */
function checkShared(changes: readonly SettingChange[]): void {
  for (const { name, value } of changes) {
    const taken = sharedKind(name)?.(value);
    if (taken !== undefined && "error" in taken) throw failed(name, taken.error);
  }
}

/**
 * Sets all parameters. If one is refused, restores those that were already set.
 * @returns a promise if one of them is stored with the data. A transaction cannot wait for that,
 *   so if its write fails, the stored values apply again and the error is logged.
 */
function setAll(
  call: Call,
  all: readonly SettingChange[],
  useFiles: () => string | null,
): Promise<void> | null {
  const { settings } = call.server;
  const shared = all.filter(({ name }) => isShared(name));
  checkShared(shared);
  const ofGroup = all.filter(({ name }) => isOfGroup(call.server, name));
  const own = all.find(
    (change) =>
      !shared.includes(change) && !ofGroup.includes(change) && !isForAllNodes(call, change),
  );
  if (own !== undefined && call.client.relayed)
    throw failed(own.name, "it applies to only one node, so set it in a separate command");
  // It has its own write, which may be refused after the other parameters have been stored.
  if (all.length > 1 && ofGroup.some(({ name }) => name === identityName))
    throw failed(identityName, "set it in a separate command");
  // The password is changed only once it has been stored, because the old one could not be
  // restored.
  const changes = all.filter(({ name }) => name !== "requirepass" && !isShared(name));
  const before = changes.map(({ name }) => settings.get(name) ?? "");
  const restore = (count: number): void => {
    for (let j = 0; j < count; j++) settings.set(changes[j].name, before[j]);
  };
  const refuse = (name: string, why: string, count: number): never => {
    restore(count);
    throw failed(name, why);
  };
  for (const [i, { name, value }] of changes.entries()) {
    const why = settings.set(name, value);
    if (why !== null) refuse(name, why, i);
  }
  const names = changes.map(({ name }) => name);
  const why = useFiles();
  if (why !== null)
    refuse(names.find((name) => name.startsWith("tls-")) ?? "", why, changes.length);
  if (shared.length + ofGroup.length === 0) return null;
  if (call.isQueued) {
    setAfterExec(call.server, ofGroup).catch((error) => call.server.host.report(error));
    return null;
  }
  const store = async (): Promise<void> => {
    if (shared.length > 0) await settings.share(shared);
    if (ofGroup.length > 0) await setForGroup(call.server, ofGroup);
  };
  return store().then(
    () => awaitFollowers(call.server),
    (error) => {
      restore(changes.length);
      applyGroupSettings(
        call.server,
        ofGroup.map(({ name }) => canonical(name)),
      );
      throw error;
    },
  );
}

/**
 * Formats the change for the audit log. Only numbers and switches are shown, because text may
 * contain secrets.
 */
function describeChanges({ settings }: Call["server"], changes: readonly { name: string }[]) {
  const parameters = settings.names.filter((name) => changes.some((one) => one.name === name));
  const values = parameters
    .filter((name) => !/pass|auth$|user$/.test(name))
    .map((name) => `${name} ${settings.get(name)}`)
    .filter((text) => /^\S+ (yes|no|-?\d{1,20})$/.test(text));
  return { parameters, values };
}

export const configSet = command({
  name: "set",
  tips: ["request_policy:all_nodes", "response_policy:all_succeeded"],
  arity: -4,
  flags: adminFlags,
  since,
  summary: "Changes the given parameters atomically",
  complexity: "O(1) per parameter",
  arguments: "data*{parameter value}",
  audited: ({ server, args }) => {
    const given = new Set<string>();
    for (let i = 0; i < args.count; i += 2) given.add(args.beginning(i, 64).toLowerCase());
    return { parameters: server.settings.names.filter((name) => given.has(name)) };
  },
  answersLater(args, server) {
    for (let i = 0; i < args.count; i += 2) {
      const name = args.text(i).toLowerCase();
      if (server.settings.namesFile(name)) return true;
      if (server.settings.isReplicated(name) && !mayStoreLater(server, name)) return true;
    }
    return false;
  },
  run(call) {
    const all = changesOf(call);
    const { settings } = call.server;
    const done = (): Promise<void> | void => {
      for (const { name } of all) settings.rewriter.touch(canonical(name));
      call.audit?.about([{ detail: describeChanges(call.server, all) }]);
      const repeated = all.filter((change) => isForAllNodes(call, change));
      return okAfter(
        call,
        repeated.length > 0 ? changeOthers(call, configSetCall, repeated) : null,
      );
    };
    const set = (useFiles: () => string | null): Promise<void> | void => {
      const pending = setAll(call, all, useFiles);
      return pending === null ? done() : pending.then(done);
    };
    const readsFiles = all.some(({ name }) => settings.namesFile(name));
    return readsFiles ? settings.prepareFiles(all).then(set) : set(() => null);
  },
});

export const resetStatsCall = defineGroupCall("resetstat", (server, _: null) =>
  server.resetStats(),
);

export const rewriteCall = defineGroupCall("rewrite", async ({ settings }, _: null) => {
  if (settings.filePath !== "") await settings.rewriter.rewrite();
});

const resetstat = command({
  name: "resetstat",
  tips: forAllNodes,
  arity: 2,
  flags: adminFlags,
  since,
  summary: "Resets the INFO counters",
  audited: () => null,
  run: (call) => {
    const pending = changeAll(call, resetStatsCall);
    // As in Redis, the running command counts after the reset.
    call.server.table.byName("config|resetstat")!.stats.calls++;
    return pending;
  },
});

const rewrite = command({
  name: "rewrite",
  tips: forAllNodes,
  arity: 2,
  flags: adminFlags,
  since: "2.8.0",
  summary: "Writes the changed parameters to the configuration file",
  audited: () => null,
  answersLater: (_args, server) => server.settings.filePath !== "",
  run: (call) =>
    call.server.settings.rewriter.rewrite().then(
      () => okAfter(call, changeOthers(call, rewriteCall, null)),
      (error) => {
        if (!(error instanceof StrongroomError)) throw error;
        // The volume may have stopped answering in the middle of the rename.
        const kept =
          error.code === "VOLUME_STALLED" ? "has its old or its new contents" : "is unchanged";
        throw new CommandError(`ERR Rewriting config file: ${error.message}; the file ${kept}`);
      },
    ),
});

export const config = container({
  name: "config",
  arity: -2,
  since,
  helpSince: "5.0.0",
  summary: "Shows and changes parameters",
  subcommands: [get, resetstat, rewrite, configSet],
});
