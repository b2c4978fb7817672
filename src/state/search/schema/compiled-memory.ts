/**
 * Limits the memory of what clients have a node compile: definitions, queries and pipelines.
 * Hazard: a compiled path or expression can be over a hundred times as large as its text, so it is
 * counted before it is compiled. No log entry depends on these figures, so they apply at every
 * feature level. See docs/design/search.md#indexes.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { makeRoom } from "../../../base/garbage.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { FieldDefinition, IndexDefinition } from "./definition.ts";

/** The limit for one definition, one query, one pipeline, or the paths of one RETURN. */
export const compiledBytesMax = 16 << 20;

/** The heap memory of a compiled token, and of the copies of one of its bytes. */
const tokenBytes = 256;
const copies = 4;
/** The heap memory of an empty field of an index, of a prefix, and of a stop word. */
const fieldBytes = 4096;
const prefixBytes = 1024;
const stopWordBytes = 96;

const isWordByte = Array.from({ length: 256 }, (_, byte) =>
  /[\w\x80-\xff]/.test(String.fromCharCode(byte)),
);

/** An upper bound for a compiled path or expression. A word is one token, as is any other byte. */
export function compiledBytesOf(text: string): number {
  let tokens = 1;
  for (let at = 1; at < text.length; at++)
    if (!isWordByte[text.charCodeAt(at)] || !isWordByte[text.charCodeAt(at - 1)]) tokens++;
  return tokens * tokenBytes + text.length * copies;
}

export function bytesOfFields(fields: readonly FieldDefinition[]): number {
  return fields.reduce((sum, { identifier }) => sum + fieldBytes + compiledBytesOf(identifier), 0);
}

/** An upper bound for the heap memory of an index without documents. */
export function bytesOfDefinition(definition: IndexDefinition): number {
  const { fields, prefixes, stopWords = [], filter, scoreField, payloadField } = definition;
  let bytes = bytesOfFields(fields);
  for (const text of [filter, scoreField, payloadField]) bytes += compiledBytesOf(text ?? "");
  if (definition.languageField !== undefined) bytes += compiledBytesOf(definition.languageField);
  for (const { length } of prefixes) bytes += prefixBytes + length * copies;
  for (const { length } of stopWords) bytes += stopWordBytes + length * copies;
  return bytes;
}

/** @throws CommandError if something of this size must not be compiled. */
export function requireCompilable(bytes: number): void {
  if (bytes > compiledBytesMax)
    throw new CommandError(`ERR ${new StrongroomError("SEARCH_TOO_COMPLEX").explain()}`);
}

/** Adds up the parts of one query or pipeline. */
export class CompiledMemory {
  bytes = 0;

  /** Call before the part is compiled. @throws CommandError at the limit. */
  add(bytes: number): void {
    this.bytes += bytes;
    requireCompilable(this.bytes);
    makeRoom(bytes);
  }
}
