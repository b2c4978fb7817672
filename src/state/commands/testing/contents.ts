/**
 * Shows values of every type as text, to compare keyspaces in tests.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { FieldVisitor, ScoredVisitor } from "../../keyspace/collections.ts";

/** The elements of a value in their order; one element for a string, none for an absent key. */
export function elementsOf(db: Database, key: Uint8Array): string[] {
  const found: string[] = [];
  const addField: FieldVisitor = (field, start, end, value, valueStart, valueEnd) => {
    const name = field.toString("latin1", start, end);
    found.push(`${name}\0${value.toString("latin1", valueStart, valueEnd)}`);
  };
  const add = (buffer: Buffer, start: number, end: number): unknown =>
    found.push(buffer.toString("latin1", start, end));
  const addScored: ScoredVisitor = (buffer, start, end, score) =>
    found.push(`${buffer.toString("latin1", start, end)}\0${score}`);

  const type = db.typeOf(key);
  if (type === "string") found.push((db.getString(key) as Buffer).toString("latin1"));
  else if (type === "json") found.push((db.getJson(key) as Buffer).toString("latin1"));
  else if (type === "hash") db.hash(key).visit(0, db.hash(key).length, addField);
  else if (type === "list") db.list(key).visit(0, db.list(key).length, add);
  else if (type === "set") db.set(key).visit(0, db.set(key).length, add);
  else if (type === "zset") db.sortedSet(key).visit(0, db.sortedSet(key).length, addScored);
  else if (type === "stream") db.stream(key).visit(0, db.stream(key).length, addField);
  else if (type === "blob") {
    const blob = db.blob(key);
    found.push(blob.head.toString("hex"));
    blob.visit(0, blob.length, (piece, offset) => found.push(`${offset} ${piece.toString("hex")}`));
    blob.rows.visit(0, blob.rows.length, addField);
  }
  return found;
}
