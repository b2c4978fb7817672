/**
 * Test helper: an in-memory database that writes and reads RDB files.
 * @module
 */

import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value, ValueReply } from "../../resp/values.ts";
import { Args } from "../../state/commands/args.ts";
import { runCommand } from "../../state/commands/dispatch.ts";
import { crc64 } from "../../state/commands/rdb/crc64.ts";
import { encodeLength, encodeString } from "../../state/commands/rdb/strings.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { OracleKeyspace } from "../../state/commands/testing/oracle.ts";
import { Findings } from "../findings.ts";
import { RdbInput } from "../rdb/input.ts";
import { RdbLoader } from "../rdb/loader.ts";
import type { Report } from "../report.ts";

const footerBytes = 10;

export const silent: Report = { progress() {}, note() {}, list() {}, stopping: false };

/** A file with these rows after the header, and a checksum. */
export function rdbFile(rows: readonly Uint8Array[], version = 10): Buffer {
  const header = Buffer.from(
    version === 80 ? "VALKEY080" : `REDIS${String(version).padStart(4, "0")}`,
  );
  const file = Buffer.concat([header, ...rows, Buffer.from([255]), Buffer.alloc(8)]);
  file.writeBigUInt64LE(crc64(file, file.length - 8), file.length - 8);
  return file;
}

export class Database {
  private readonly keyspace = new OracleKeyspace();
  private selected = 0;
  readonly sent: string[] = [];
  /** The findings of `load`, and whether it goes on after them. */
  readonly listed: string[] = [];
  skips = false;
  valueBytesMax = Infinity;
  storesSeries = true;
  hasSeveralGroups = false;

  call(...words: Word[]): Value {
    const value = this.reply(words);
    if (value instanceof ReplyError) throw new Error(`${words[0]}: ${value.message}`);
    return value;
  }

  /** Like `call`, but an error is returned. */
  reply(words: readonly Word[]): Value {
    const [name, ...args] = words.map((word) => Buffer.from(word as string, "latin1")) as [
      Buffer,
      ...Buffer[],
    ];
    this.sent.push(String(name).toLowerCase());
    if (String(name) === "SELECT") {
      this.selected = Number(args[0]);
      return "OK";
    }
    const spec = commandNamed(String(name).toLowerCase());
    if (spec === undefined) return new ReplyError("ERR unknown command");
    const reply = new ValueReply(false);
    const context = { keyspace: this.keyspace, db: this.keyspace.database(this.selected) };
    runCommand(spec, context, Args.from(args), reply);
    return reply.take();
  }

  /** The rows of a key in an RDB file. */
  row(key: string): Buffer {
    const payload = this.call("DUMP", key) as Buffer;
    const value = payload.subarray(1, -footerBytes);
    return Buffer.concat([payload.subarray(0, 1), encodeString(Buffer.from(key)), value]);
  }

  /** @param partBytes - Size of the parts in which the data arrives. */
  async load(file: Buffer, partBytes = file.length, wholeBytesMax?: number): Promise<this> {
    let at = 0;
    const part = async (): Promise<Buffer | null> => {
      const start = at;
      at += partBytes;
      return start < file.length ? file.subarray(start, at) : null;
    };
    const findings = new Findings(
      { ...silent, list: (line) => this.listed.push(line) },
      this.skips,
    );
    findings.valueBytesMax = this.valueBytesMax;
    findings.storesSeries = this.storesSeries;
    findings.hasSeveralGroups = this.hasSeveralGroups;
    const loader = new RdbLoader({
      input: new RdbInput(part),
      send: (...words) => {
        this.call(...words);
        return null;
      },
      select: async (number) => this.call("SELECT", String(number)),
      shiftsExpiries: false,
      databaseCount: 16,
      takes: () => true,
      findings,
      ...(wholeBytesMax === undefined ? {} : { wholeBytesMax }),
      loaded: () => null,
    });
    await loader.run();
    return this;
  }
}

/** A marker for a database, followed by its number. */
export const databaseRow = (number: number): Buffer =>
  Buffer.concat([Buffer.from([254]), encodeLength(number)]);
