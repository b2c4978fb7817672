/**
 * The parts that the search commands share: their definitions, access control and the time limit.
 * Hazard: these commands name an index instead of keys, so the ordinary ACL check does not cover
 * them. Each one must check its user against the prefixes of the index that it has resolved.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Reply } from "../../../resp/reply.ts";
import { OverBudget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { IndexHandle, SearchContext } from "../../search/api.ts";
import { IndexCatalog } from "../../search/schema/catalog.ts";
import type { IndexDefinition } from "../../search/schema/definition.ts";
import type { Args } from "../args.ts";
import {
  type CommandContext,
  type CommandDefinition,
  type CommandSpec,
  defineCommand,
} from "../command.ts";
import { ArgumentReader } from "./arguments.ts";

/** A unit of work takes about 5 ns. */
const unitsPerMs = 200_000;
/** The cost of parsing or storing one byte of a definition. */
const definitionByteUnits = 4;
/** The cost of a change to the catalog, which may visit all its rows. */
const catalogChangeUnits = 200_000;

export const unknownIndex = (): CommandError => new CommandError("Unknown index name");

/** One call of a search command. */
export class SearchCall {
  readonly context: CommandContext;
  readonly catalog: IndexCatalog;
  private readonly spec: CommandSpec;
  private readonly args: Args;

  constructor(context: CommandContext, spec: CommandSpec, args: Args) {
    this.context = context;
    this.catalog = new IndexCatalog(context.keyspace.indexes);
    this.spec = spec;
    this.args = args;
  }

  /** The ACL user, or null if it has no restrictions. */
  get userName(): string | null {
    return this.context.inner?.permissions.userName ?? null;
  }

  /** This node's indexes. Only a read may use them. */
  get search(): SearchContext {
    const { search } = this.context;
    if (search === undefined) throw new CommandError("ERR search is not available in this context");
    return search;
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
  handleOf(nameOrAlias: string, missing = unknownIndex): IndexHandle {
    const name = this.catalog.resolve(nameOrAlias);
    if (name === undefined) throw missing();
    const handle = this.search.handleOf(name);
    this.requireAccess(name, handle.schema.definition);
    return handle;
  }

  /**
   * Reads the definition of an existing index, for a write.
   * @throws CommandError if the user may not read and write its keys.
   */
  definitionToChange(name: string): IndexDefinition {
    const bytes = this.catalog.textOf(name)?.length ?? 0;
    this.context.keyspace.budget.pay(bytes * definitionByteUnits);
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
  extends Pick<CommandDefinition, Described | "audited" | "frees" | "categories"> {
  /** Given only for a command that changes definitions. */
  readonly code?: number;
  parse(reader: ArgumentReader): Parsed;
  run(call: SearchCall, parsed: Parsed, reply: Reply): void;
}

/** The result of a search command's `parse`. */
export interface SearchRequest<Parsed> {
  readonly args: Args;
  readonly parsed: Parsed;
}

export function defineSearchCommand<Parsed>({
  code = 0,
  parse,
  run,
  ...described
}: SearchDefinition<Parsed>): CommandSpec<SearchRequest<Parsed>> {
  const isWrite = code !== 0;
  const spec: CommandSpec<SearchRequest<Parsed>> = defineCommand<SearchRequest<Parsed>>({
    ...described,
    code,
    flags: isWrite ? ["write", "noscript"] : ["readonly"],
    keys: { first: 0, last: 0, step: 0 },
    group: "search",
    cost: { argumentUnits: 200 },
    ...(isWrite ? { logsUser: true } : { isLocal: true, touches: false }),
    parse: (args) => ({ args, parsed: parse(new ArgumentReader(args)) }),
    run(context, { args, parsed }, reply) {
      const { budget } = context.keyspace;
      for (let n = 0; n < args.count; n++)
        budget.pay(args.length(n) * (isWrite ? definitionByteUnits : price.examinedByte));
      if (isWrite) budget.pay(catalogChangeUnits);
      run(new SearchCall(context, spec as CommandSpec, args), parsed, reply);
    },
  });
  return spec;
}

/** Writes a string that has one character per byte. */
export function replyText(reply: Reply, text: string): void {
  reply.bulk(Buffer.from(text, "latin1"));
}
