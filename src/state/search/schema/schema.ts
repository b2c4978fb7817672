/**
 * An index definition in the form in which indexing and queries use it, with its JSON paths and its
 * filter compiled.
 * @module
 */

import type { Features } from "../../../base/feature-level.ts";
import { compilePath, type JsonPath } from "../../json/path.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { commandPrice } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { compileExpression, type Expression } from "../expressions/expression.ts";
import { defaultLanguage, type Language } from "../text/languages.ts";
import { quote } from "../text/scanner.ts";
import { defaultStopWords, foldCase } from "../text/tokenizer.ts";
import type { FieldDefinition, FieldFlag, IndexDefinition } from "./definition.ts";

/** The place of a value in a document: the name of a hash field, or a JSON path. */
export type Location = Buffer | JsonPath;

export interface Field extends FieldDefinition {
  /** The field's position in the schema. */
  readonly position: number;
  readonly location: Location;
}

export const hasFlag = (field: FieldDefinition, flag: FieldFlag): boolean =>
  field.flags.includes(flag);

/** How often a word in a field counts, or 0 without text. Redis counts in whole numbers from 1. */
export function occurrenceWeight({ weight }: FieldDefinition, factor = 1): number {
  return weight === undefined ? 0 : Math.max(1, Math.floor(weight * factor));
}

export class Schema {
  readonly definition: IndexDefinition;
  readonly fields: readonly Field[];
  /** The TEXT fields that a term without a field name searches. */
  readonly textFields: readonly Field[];
  /** Folded according to the Unicode tables of this node. */
  readonly stopWords: ReadonlySet<string>;
  readonly filter: Expression | null;
  readonly scoreLocation: Location | null;
  readonly payloadLocation: Location | null;
  readonly language: Language;
  readonly languageLocation: Location | null;
  readonly features: Features;
  private readonly byName = new Map<string, Field>();
  /** The locations of the filter's properties. */
  private readonly filtered = new Map<string, Location | null>();

  /** @throws CommandError if the definition is invalid, or if the budget is spent. */
  constructor(definition: IndexDefinition, budget: Budget, features: Features) {
    const { fields, filter, scoreField, payloadField, languageField, stopWords } = definition;
    const locate = (identifier: string): Location => this.compile(identifier, budget);
    this.features = features;
    this.definition = definition;
    this.fields = fields.map((field, position) => {
      return { ...field, position, location: locate(field.identifier) };
    });
    for (const field of this.fields) {
      if (this.byName.has(field.name))
        throw new CommandError(`Duplicate field in schema - ${quote(field.name)}`);
      this.byName.set(field.name, field);
    }
    this.textFields = this.fields.filter(
      (each) => each.type === "TEXT" && !hasFlag(each, "NOINDEX"),
    );
    this.stopWords = new Set(stopWords?.map(foldCase) ?? defaultStopWords);
    this.scoreLocation = scoreField === undefined ? null : locate(scoreField);
    this.payloadLocation = payloadField === undefined ? null : locate(payloadField);
    this.language = definition.language ?? defaultLanguage;
    this.languageLocation = languageField === undefined ? null : locate(languageField);
    this.filter = filter === undefined ? null : compileExpression(filter, new Map(), budget);
    for (const name of this.filter?.properties ?? [])
      this.filtered.set(name, this.locationOf(name, budget));
  }

  /** The places that indexing reads. A new feature level can compile them differently. */
  get locations(): (Location | null)[] {
    const ofFields = this.fields.map(({ location }) => location);
    const special = [this.scoreLocation, this.payloadLocation, this.languageLocation];
    return [...ofFields, ...special, ...this.filtered.values()];
  }

  field(name: string): Field | undefined {
    return this.byName.get(name);
  }

  /**
   * Finds the value that RETURN or LOAD refers to: a field of the schema, any other field of a
   * hash, or a path in a JSON document.
   * @returns null for a name that cannot exist in a JSON document.
   * @throws CommandError for an invalid path.
   */
  locationOf(name: string, budget: Budget): Location | null {
    const known = this.byName.get(name)?.location ?? this.filtered.get(name);
    if (known !== undefined) return known;
    if (this.definition.keyType === "JSON" && !name.startsWith("$")) return null;
    return this.compile(name, budget);
  }

  private compile(identifier: string, budget: Budget): Location {
    const bytes = Buffer.from(identifier, "latin1");
    if (this.definition.keyType === "HASH") return bytes;
    budget.pay(commandPrice.indexPath + bytes.length * commandPrice.indexPathByte);
    const lacksDot = /^\$[^.[]/.test(identifier) && this.features.has("search-path-without-dot");
    const path = lacksDot ? Buffer.from(`$.${identifier.slice(1)}`, "latin1") : bytes;
    return compilePath(path, this.features);
  }
}
