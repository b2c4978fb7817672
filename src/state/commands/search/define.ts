/**
 * The parts that the search commands share: their definitions, access control and the time limit.
 * Hazard: these commands name an index instead of keys, so the ordinary ACL check does not cover
 * them. Each one must check its user against the prefixes of the index that it has resolved.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import type { Reply } from "../../../resp/reply.ts";
import { ValueReply } from "../../../resp/values.ts";
import { commandPrice, OverBudget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import {
  type IndexHandle,
  PartsNeeded,
  type PartsRequest,
  type Round,
  type SearchContext,
} from "../../search/api.ts";
import type { IndexView } from "../../search/query/index-view.ts";
import { PartReader, PartWriter } from "../../search/query/parts.ts";
import { IndexCatalog } from "../../search/schema/catalog.ts";
import type { IndexDefinition } from "../../search/schema/definition.ts";
import { quote } from "../../search/text/scanner.ts";
import type { Args } from "../args.ts";
import {
  type CommandContext,
  type CommandDefinition,
  type CommandSpec,
  defineCommand,
  type Group,
} from "../command.ts";
import { ArgumentReader } from "./arguments.ts";

/** A unit of work takes about 5 ns. */
export const unitsPerMs = 200_000;
const argumentOverheadBytes = 64;
const incompleteWarning = "Some documents are too large to be indexed completely; see FT.INFO";

/** The words of Redis 8.8. Errors add those of an earlier Redis, for older libraries. */
export const notFoundText = (name: string): string =>
  `SEARCH_INDEX_NOT_FOUND Index not found: ${quote(name)}`;

const indexNotFound = (name: string): CommandError =>
  new CommandError(`Unknown index name: ${notFoundText(name)}`);

/** The same for a logged command. */
export const unknownIndex = (): CommandError => new CommandError("Unknown index name");

/** The conditions under which a group's leader computes its part of a command. */
interface PartScope {
  readonly request: PartsRequest;
  /** See `IndexView.ownedSlots`. */
  readonly ownedSlots: Uint8Array | null;
  readonly bytesMax: number;
}

/** One call of a search command. */
export class SearchCall {
  readonly context: CommandContext;
  readonly catalog: IndexCatalog;
  /** Null unless the call computes this group's part for a node that has asked for it. */
  readonly scope: PartScope | null;
  /** For the reply in RESP3. */
  warnings: readonly string[] = [];
  private readonly spec: CommandSpec;
  private readonly args: Args;

  constructor(context: CommandContext, spec: CommandSpec, args: Args, scope: PartScope | null) {
    const rows = context.keyspace.indexes;
    // The part of a write is a dry run.
    const isDryRun = scope !== null && spec.code !== 0;
    this.context = context;
    this.catalog = new IndexCatalog(isDryRun ? { all: rows.all, set: () => {} } : rows);
    this.scope = scope;
    this.spec = spec;
    this.args = args;
  }

  /** The ACL user, or null if it has no restrictions. */
  get userName(): string | null {
    return this.context.inner?.permissions.userName ?? null;
  }

  /** The memory of the arguments once they have been parsed. */
  get argumentBytes(): number {
    let bytes = this.args.count * argumentOverheadBytes;
    for (let n = 0; n < this.args.count; n++) bytes += this.args.length(n);
    return bytes;
  }

  /** This node's indexes. Only a read may use them. */
  get search(): SearchContext {
    const { search } = this.context;
    if (search === undefined) throw new CommandError("ERR search is not available in this context");
    return search;
  }

  /** The dialect of a query without DIALECT. It is that of the node which the client has asked. */
  get defaultDialect(): number {
    return this.scope?.request.dialect ?? this.search.settings.searchDialect;
  }

  /** Like `handle.open`, but hides the documents in slots that the group does not own. */
  open(handle: IndexHandle): IndexView {
    const view = handle.open();
    if (view.index.incomplete.size > 0) this.warnings = [incompleteWarning];
    view.ownedSlots = this.scope?.ownedSlots ?? null;
    return view;
  }

  /** Ends this attempt of a read. It is repeated once the groups have answered. */
  askGroups(request: Pick<PartsRequest, "index" | "detail" | "group">): never {
    const { spec, args, context, defaultDialect: dialect } = this;
    const words = Array.from({ length: args.count }, (_, n) => Buffer.from(args.bytes(n)));
    const db = context.db.number;
    throw new PartsNeeded({ command: spec.name, args: words, db, dialect, ...request });
  }

  /** Returns the command's first round, after asking for it if necessary. */
  firstRound(index: string | null): Round {
    const round = this.search.groups.rounds()[0] ?? this.askGroups({ index, detail: null });
    if (round.basis === this.catalog.basisOf(index)) return round;
    const changed = new StrongroomError("SEARCH_GROUPS_DIFFER", "the index has just changed");
    throw new CommandError(`TRYAGAIN ${changed.explain()}`);
  }

  readerOf(part: Buffer): PartReader {
    return new PartReader(part, this.context.keyspace.budget);
  }

  /** Encodes the `detail` of a request. */
  encode(value: Parameters<PartWriter["write"]>[0]): Buffer {
    const out = new PartWriter(this.context.keyspace.budget);
    out.write(value);
    return out.bytes;
  }

  /** True if the user may run this command on every key that the index can contain. */
  mayAccess({ prefixes }: IndexDefinition): boolean {
    const { inner, keyspace } = this.context;
    if (this.userName === null) return true;
    keyspace.budget.pay(prefixes.length * price.search);
    return inner?.permissions.allowsPrefixes(this.spec, this.args, prefixes) === true;
  }

  /** @throws CommandError unless `mayAccess`. The refusal appears in ACL LOG. */
  requireAccess(name: string, definition: IndexDefinition): void {
    if (this.mayAccess(definition)) return;
    this.context.inner?.permissions.noteDeniedIndex(name);
    throw new CommandError("NOPERM User does not have the required permissions to use the index");
  }

  /**
   * Finds an index by its name or alias, for a read.
   * @throws CommandError if it does not exist, or if the user may not read its keys.
   */
  handleOf(nameOrAlias: string, missing = () => indexNotFound(nameOrAlias)): IndexHandle {
    const name = this.catalog.resolve(nameOrAlias);
    if (name === undefined) throw missing();
    const handle = this.search.handleOf(name);
    this.requireAccess(name, handle.definition);
    return handle;
  }

  /**
   * Reads the definition of an existing index, for a write.
   * @throws CommandError if the user may not read and write its keys.
   */
  definitionToChange(name: string): IndexDefinition {
    const bytes = this.catalog.textOf(name)?.length ?? 0;
    this.context.keyspace.budget.pay(bytes * commandPrice.indexDefinitionByte);
    const definition = this.catalog.definitionOf(name);
    this.requireAccess(name, definition);
    return definition;
  }

  /**
   * Runs a part of a query within its time limit. The limit is converted to units of work, so a
   * query does not fail merely because the machine is busy.
   * @param requestedMs - The value of TIMEOUT, where 0 asks for the maximum. Null for the default.
   * @throws CommandError SEARCH_TIMED_OUT
   */
  withinTimeout<Result>(requestedMs: number | null, work: () => Result): Result {
    const { budget } = this.context.keyspace;
    const { searchTimeoutMs, searchTimeoutMsMax } = this.search.settings;
    const capMs = Math.max(searchTimeoutMs, searchTimeoutMsMax);
    const timeoutMs =
      requestedMs === null ? searchTimeoutMs : Math.min(requestedMs || capMs, capMs);
    const { left, used } = budget;
    if (left <= timeoutMs * unitsPerMs) return work();
    budget.allow(timeoutMs * unitsPerMs);
    try {
      return work();
    } catch (error) {
      if (!(error instanceof OverBudget) || error.limit !== "REQUEST_TOO_LONG") throw error;
      const timedOut = new StrongroomError("SEARCH_TIMED_OUT", `the limit was ${timeoutMs} ms`);
      throw new CommandError(`ERR ${timedOut.explain()}`);
    } finally {
      budget.allow(left - (budget.used - used));
    }
  }
}

type Described = "name" | "arity" | "summary" | "complexity" | "arguments";

interface SearchDefinition<Parsed>
  extends Pick<CommandDefinition, Described | "audited" | "frees" | "categories" | "since"> {
  readonly group?: Group;
  /** Given only for a command that changes definitions. */
  readonly code?: number;
  parse(reader: ArgumentReader, args: Args): Parsed;
  run(call: SearchCall, parsed: Parsed, reply: Reply): void;
  /** For a read: writes this group's part. */
  part?(call: SearchCall, parsed: Parsed, out: PartWriter): void;
  /** Replaces `run` if the cluster has several groups. It asks for the parts, and merges them. */
  merge?(call: SearchCall, parsed: Parsed, reply: Reply): void;
}

type PartRunner = (context: CommandContext, request: never, scope: PartScope) => Buffer;

const partRunners = new Map<CommandSpec, PartRunner>();

/**
 * Computes this group's part of a search command. For a write, it only makes the checks.
 * @param request - The result of the command's `parse`.
 * @throws CommandError
 */
export function runPart(
  spec: CommandSpec,
  context: CommandContext,
  request: unknown,
  scope: PartScope,
): Buffer {
  return (partRunners.get(spec) as PartRunner)(context, request as never, scope);
}

/** The search command or subcommand with this full name. */
export function searchCommandNamed(name: string): CommandSpec | undefined {
  return partRunners.keys().find((spec) => spec.name === name);
}

/** The result of a search command's `parse`. */
export interface SearchRequest<Parsed> {
  readonly args: Args;
  readonly reader: ArgumentReader;
  /** @throws CommandError for a syntax error that `parseRequest` has deferred. */
  readonly parsed: Parsed;
}

/** An error after a new option is deferred, because a lower level reports that option instead. */
function parseRequest<Parsed>(
  args: Args,
  parse: (reader: ArgumentReader, args: Args) => Parsed,
): SearchRequest<Parsed> {
  const reader = new ArgumentReader(args);
  try {
    return { args, reader, parsed: parse(reader, args) };
  } catch (error) {
    if (!reader.requiresFeatures) throw error;
    return {
      args,
      reader,
      get parsed(): never {
        throw error;
      },
    };
  }
}

export function defineSearchCommand<Parsed>({
  code = 0,
  group = "search",
  parse,
  run,
  part,
  merge = run,
  ...described
}: SearchDefinition<Parsed>): CommandSpec<SearchRequest<Parsed>> {
  const isWrite = code !== 0;
  const spec: CommandSpec<SearchRequest<Parsed>> = defineCommand<SearchRequest<Parsed>>({
    ...described,
    code,
    flags: isWrite ? ["write", "noscript"] : ["readonly"],
    keys: { first: 0, last: 0, step: 0 },
    group,
    readKind: "search",
    cost: { argumentUnits: 200 },
    ...(isWrite ? { logsUser: true, changesIndexes: true } : { isLocal: true, touches: false }),
    parse: (args) => parseRequest(args, parse),
    run(context, request, reply) {
      const call = begin(context, request, null);
      (!isWrite && call.search.groups.areSeveral ? merge : run)(call, request.parsed, reply);
    },
  });
  const begin = (
    context: CommandContext,
    { args, reader }: SearchRequest<Parsed>,
    scope: PartScope | null,
  ): SearchCall => {
    if (isWrite) reader.checkFeatures(context.keyspace);
    const { budget } = context.keyspace;
    for (let n = 0; n < args.count; n++)
      budget.pay(
        args.length(n) * (isWrite ? commandPrice.indexDefinitionByte : price.examinedByte),
      );
    if (isWrite) budget.pay(commandPrice.indexChange);
    return new SearchCall(context, spec as CommandSpec, args, scope);
  };
  partRunners.set(spec as CommandSpec, (context, request: SearchRequest<Parsed>, scope) => {
    const call = begin(context, request, scope);
    const out = new PartWriter(context.keyspace.budget, scope.bytesMax);
    if (isWrite) run(call, request.parsed, new ValueReply());
    else part?.(call, request.parsed, out);
    return out.bytes;
  });
  return spec;
}

/** Writes a string that has one character per byte. */
export function replyText(reply: Reply, text: string): void {
  reply.bulk(Buffer.from(text, "latin1"));
}

/**
 * Defines a read whose result is a list of strings.
 * @param combine - Computes the cluster's list from those of the groups.
 */
export function defineListCommand<Parsed>({
  indexOf,
  list,
  combine,
  write,
  ...definition
}: Omit<SearchDefinition<Parsed>, "run" | "part" | "merge"> & {
  /** See `PartsRequest.index`. */
  indexOf(parsed: Parsed): string | null;
  list(call: SearchCall, parsed: Parsed): string[];
  combine(lists: string[][], call: SearchCall): string[];
  write(reply: Reply, list: string[]): void;
}): CommandSpec<SearchRequest<Parsed>> {
  return defineSearchCommand<Parsed>({
    ...definition,
    run: (call, parsed, reply) => write(reply, list(call, parsed)),
    part: (call, parsed, out) => out.write(list(call, parsed)),
    merge(call, parsed, reply) {
      const { parts } = call.firstRound(indexOf(parsed));
      const lists = (): string[][] => parts.map((part) => call.readerOf(part).read<string[]>());
      const combined = call.withinTimeout(null, () => combine(lists(), call));
      write(reply, combined);
    },
  });
}

/** Writes a set of strings that have one character per byte. */
export function replyTexts(reply: Reply, texts: readonly string[]): void {
  reply.set(texts.length);
  for (const text of texts) replyText(reply, text);
}
