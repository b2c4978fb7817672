/**
 * The grammar of GEOSEARCH, GEOSEARCHSTORE, GEORADIUS and GEORADIUSBYMEMBER. Redis looks up the key
 * before it parses the other arguments.
 * @module
 */
import type { SortedSetView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";
import { boxAt, polygonAt, positionAt, radiusAt, type Size } from "./arguments.ts";
import { decodeScore, type Position } from "./cells.ts";

/** The arguments before the options, and the allowed options. */
export interface Grammar {
  /** `option`: FROMLONLAT or FROMMEMBER, and BYRADIUS or BYBOX; or only BYPOLYGON. */
  readonly centre: "position" | "member" | "option";
  /** `option`: STORE or STOREDIST. */
  readonly stores: "destination" | "option" | "nothing";
}

export interface SearchCall {
  readonly key: Buffer;
  /** The key to store the result in. If null, the result is returned in the reply. */
  readonly target: Buffer | null;
  readonly args: Args;
}

export interface Search {
  /** Null if the sorted set is empty. */
  centre: Position | null;
  size: Size | null;
  withDistance: boolean;
  withHash: boolean;
  withPosition: boolean;
  /** 0 means no limit. */
  count: number;
  /** Return any matching members, not necessarily the nearest ones. */
  any: boolean;
  order: "none" | "asc" | "desc";
  /** The stored scores are distances. */
  storesDistance: boolean;
}

const flags = {
  withdist: "withDistance",
  withhash: "withHash",
  withcoord: "withPosition",
  any: "any",
} as const;

/** Index in args of the last STORE or STOREDIST destination, or -1. */
function storeIndex(args: Args): number {
  let found = -1;
  for (let at = 4; at + 1 < args.count; at++)
    if (args.is(at, "store") || args.is(at, "storedist")) found = ++at;
  return found;
}

export function parseSearch(args: Args, { stores }: Grammar): SearchCall {
  if (stores === "destination") return { key: args.bytes(1), target: args.bytes(0), args };
  const at = stores === "option" ? storeIndex(args) : -1;
  return { key: args.bytes(0), target: at < 0 ? null : args.bytes(at), args };
}

/** Position of a member. @throws CommandError if there is no such member. */
function memberPosition(elements: SortedSetView, member: Buffer): Position {
  const score = elements.score(member);
  if (Number.isNaN(score)) throw new CommandError("ERR could not decode requested zset member");
  const position = { longitude: 0, latitude: 0 };
  decodeScore(score, position);
  return position;
}

class SearchParser {
  private readonly args: Args;
  private readonly elements: SortedSetView;
  private readonly grammar: Grammar;
  private hasMember = false;
  private hasPosition = false;
  private shape: "radius" | "box" | "polygon" | null = null;
  readonly search: Search = {
    centre: null,
    size: null,
    withDistance: false,
    withHash: false,
    withPosition: false,
    count: 0,
    any: false,
    order: "none",
    storesDistance: false,
  };

  constructor(args: Args, elements: SortedSetView, grammar: Grammar) {
    this.args = args;
    this.elements = elements;
    this.grammar = grammar;
  }

  parse(command: string): Search {
    const { args, grammar } = this;
    let at = this.parseCentre();
    while (at < args.count) {
      const next =
        this.common(at) || (grammar.centre === "option" ? this.place(at) : this.store(at));
      if (next === 0) throw syntaxError();
      at = next;
    }
    this.check(command);
    return this.search;
  }

  /** Parses the arguments before the options. Returns the index of the first option. */
  private parseCentre(): number {
    const { args, elements, grammar, search } = this;
    if (grammar.centre === "option") return grammar.stores === "destination" ? 2 : 1;
    if (grammar.centre === "position") {
      search.centre = positionAt(args, 1);
      search.size = radiusAt(args, 3);
      return 5;
    }
    if (elements.length > 0) {
      search.centre = memberPosition(elements, args.bytes(1));
      search.size = radiusAt(args, 2);
    }
    return 4;
  }

  /** Each method returns the index after the option, or 0 if it does not recognize the option. */
  private common(at: number): number {
    const { args, search } = this;
    for (const [word, flag] of Object.entries(flags))
      if (args.is(at, word)) {
        search[flag] = true;
        return at + 1;
      }
    if (args.is(at, "asc") || args.is(at, "desc")) {
      search.order = args.is(at, "asc") ? "asc" : "desc";
      return at + 1;
    }
    if (!args.is(at, "count") || at + 1 >= args.count) return 0;
    search.count = args.long(at + 1);
    if (search.count <= 0) throw new CommandError("ERR COUNT must be > 0");
    return at + 2;
  }

  private store(at: number): number {
    const { args, grammar, search } = this;
    const isDistance = args.is(at, "storedist");
    if (grammar.stores !== "option" || at + 1 >= args.count) return 0;
    if (!isDistance && !args.is(at, "store")) return 0;
    search.storesDistance = isDistance;
    return at + 2;
  }

  private place(at: number): number {
    const { args, elements, search } = this;
    const rest = args.count - at - 1;
    if (args.is(at, "storedist") && this.grammar.stores === "destination") {
      search.storesDistance = true;
      return at + 1;
    }
    if (args.is(at, "bypolygon") && rest >= 2) return this.polygon(at);
    if (this.shape === "polygon") return 0;
    if (args.is(at, "frommember") && rest >= 1 && !this.hasPosition) {
      if (elements.length > 0) search.centre = memberPosition(elements, args.bytes(at + 1));
      this.hasMember = true;
      return at + 2;
    }
    if (args.is(at, "fromlonlat") && rest >= 2 && !this.hasMember) {
      search.centre = positionAt(args, at + 1);
      this.hasPosition = true;
      return at + 3;
    }
    if (args.is(at, "byradius") && rest >= 2 && this.shape !== "box") {
      search.size = radiusAt(args, at + 1);
      this.shape = "radius";
      return at + 3;
    }
    if (!args.is(at, "bybox") || rest < 3 || this.shape === "radius") return 0;
    search.size = boxAt(args, at + 1);
    this.shape = "box";
    return at + 4;
  }

  /** A polygon determines its own centre. */
  private polygon(at: number): number {
    if (this.hasMember || this.hasPosition || (this.shape ?? "polygon") !== "polygon") return 0;
    const polygon = polygonAt(this.args, at + 1);
    this.search.centre = polygon.centre;
    this.search.size = { unit: 1, radius: null, width: 0, height: 0, polygon };
    this.shape = "polygon";
    return at + 2 + 2 * polygon.vertices.length;
  }

  private check(command: string): void {
    const { grammar, search } = this;
    const { withDistance, withHash, withPosition } = search;
    const isStored = grammar.stores === "destination" || storeIndex(this.args) >= 0;
    if (grammar.stores !== "nothing" && isStored && (withDistance || withHash || withPosition)) {
      const name = grammar.centre === "option" ? command : "STORE option in GEORADIUS";
      throw new CommandError(
        `ERR ${name} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`,
      );
    }
    const exactly = "ERR exactly one of";
    const hasCentre = this.hasMember || this.hasPosition || this.shape === "polygon";
    if (grammar.centre === "option" && !hasCentre)
      throw new CommandError(`${exactly} FROMMEMBER or FROMLONLAT can be specified for ${command}`);
    if (grammar.centre === "option" && this.shape === null)
      throw new CommandError(`${exactly} BYRADIUS and BYBOX can be specified for ${command}`);
    if (search.any && search.count === 0)
      throw new CommandError("ERR the ANY argument requires COUNT argument");
  }
}

/** Parses the arguments after the key has been looked up. @throws CommandError */
export function readSearch(
  args: Args,
  elements: SortedSetView,
  grammar: Grammar,
  command: string,
): Search {
  return new SearchParser(args, elements, grammar).parse(command);
}
