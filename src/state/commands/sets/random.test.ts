// Goal: SPOP and SRANDMEMBER return members of the set, different ones where they must be, and SPOP
// removes exactly those. Every member is chosen about equally often.
// @module-tag slow
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Value, ValueReply } from "../../../resp/values.ts";
import { Args } from "../args.ts";
import { runCommand } from "../dispatch.ts";
import { commandNamed } from "../table.ts";
import { OracleKeyspace } from "../testing/oracle.ts";

class Subject {
  private readonly keyspace = new OracleKeyspace();

  call(name: string, ...args: string[]): Value {
    const reply = new ValueReply(false);
    const context = { keyspace: this.keyspace, db: this.keyspace.database(0) };
    const spec = commandNamed(name);
    if (spec === undefined) throw new Error(`no command ${name}`);
    runCommand(spec, context, Args.of(...args), reply);
    return reply.take();
  }

  list(name: string, ...args: string[]): string[] {
    return (this.call(name, ...args) as Buffer[]).map(String);
  }
}

const someMembers = fc.uniqueArray(fc.string({ minLength: 1 }), { minLength: 1, maxLength: 30 });

test("sets: SPOP removes the members that it returns", async () => {
  await fc.assert(
    fc.property(someMembers, fc.nat(40), (members, count) => {
      const subject = new Subject();
      subject.call("sadd", "s", ...members);
      const all = subject.list("smembers", "s");
      const popped = subject.list("spop", "s", String(count));
      expect(popped.length).toBe(Math.min(count, all.length));
      expect([...popped, ...subject.list("smembers", "s")].sort()).toEqual(all.sort());
    }),
  );
});

test("sets: SRANDMEMBER changes nothing, and repeats only for a negative count", async () => {
  await fc.assert(
    fc.property(someMembers, fc.integer({ min: -40, max: 40 }), (members, count) => {
      const subject = new Subject();
      subject.call("sadd", "s", ...members);
      const all = subject.list("smembers", "s");
      const found = subject.list("srandmember", "s", String(count));
      expect(found.length).toBe(count < 0 ? -count : Math.min(count, all.length));
      expect(found.filter((member) => !all.includes(member))).toEqual([]);
      if (count > 0) expect(new Set(found).size).toBe(found.length);
      expect(subject.list("smembers", "s")).toEqual(all);
    }),
  );
});

test.each(["1", "3", "-3", "9"])("sets: random members are fair, count %s", (count) => {
  const subject = new Subject();
  const members = Array.from({ length: 10 }, (_, n) => `m${n}`);
  subject.call("sadd", "s", ...members);
  const found = new Map<string, number>();
  const rounds = 5000;
  for (let n = 0; n < rounds; n++)
    for (const member of subject.list("srandmember", "s", count))
      found.set(member, (found.get(member) ?? 0) + 1);
  const expected = (rounds * Math.abs(Number(count))) / members.length;
  for (const member of members) {
    expect(found.get(member)).toBeGreaterThan(expected * 0.85);
    expect(found.get(member)).toBeLessThan(expected * 1.15);
  }
});
