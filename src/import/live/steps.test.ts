// Goal: the steps of a command have the same result as the command, for every step size.
// Method: use two keyspaces with the real commands. One runs the command, and the other runs its
// steps.
import { expect, test } from "vitest";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value, ValueReply } from "../../resp/values.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { runCommand } from "../../state/commands/dispatch.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { elementsOf } from "../../state/commands/testing/contents.ts";
import { ResidentSubject } from "../../state/commands/testing/resident.ts";
import { nextStep } from "./steps.ts";

class Filled extends ResidentSubject {
  constructor() {
    super();
    for (let n = 10; n < 40; n++)
      for (const line of [
        `zadd z ${n} m${n}`,
        `zadd lex 0 m${n}`,
        `rpush l ${n % 3}`,
        `xadd x ${n}-1 f v`,
      ])
        this.run(line.split(" "));
  }

  run([name, ...words]: readonly Word[]): Value {
    const { keyspace } = this;
    const reply = new ValueReply(false);
    const spec = commandNamed(String(name).toLowerCase()) as CommandSpec;
    runCommand(spec, { keyspace, db: keyspace.database(0) }, Args.of(...words), reply);
    const value = reply.take();
    expect(value).not.toBeInstanceOf(ReplyError);
    return value;
  }
}

const contents = ({ keyspace }: Filled): unknown[] =>
  ["z", "lex", "l", "x", "h"].map((key) => elementsOf(keyspace.database(0), Buffer.from(key)));

test.each([
  ...["zremrangebyrank z 3 -5", "zremrangebyrank z -20 99", "zremrangebyrank z 0 -1"],
  ...["zremrangebyscore z (12 30", "zremrangebyscore z -inf +inf", "zremrangebylex lex [m15 (m33"],
  ...["zpopmin z 11", "zpopmax z 999", "lpop l 17", "rpop l 30"],
  ...["ltrim l 7 -9", "ltrim l -4 -1", "ltrim l 0 2", "ltrim l 5 1", "ltrim l 99 100"],
  ...["lrem l 0 1", "lrem l -7 2", "lrem l 99 0"],
  ...[
    "xtrim x maxlen = 4",
    "xtrim x minid 33",
    "xadd x minid = 30-1 50-1 f v",
    "xadd x maxlen 0 50-1 f v",
  ],
  ...["zadd z gt ch 1 a 2 b 3 c 99 m10 5 e", "zrem z m10 m11 no m13 m14", "lpush l a b c d e"],
  ...["hset h a 1 b 2 c 3 d 4 a 5", "xdel x 10-1 11-1 20-1 21-1 39-1"],
])("steps: %s", { tags: "slow" }, async (line) => {
  const words = line.split(" ");
  const whole = new Filled();
  whole.run(words);
  for (const size of [1, 4, 10, 100]) {
    const split = new Filled();
    const ask = async (...read: Word[]): Promise<Value> => split.run(read);
    let steps = 0;
    for (let done: number | null = 0; done !== null; steps++) {
      const step = await nextStep({ words, done, size, ask });
      split.run(step.words);
      done = step.done;
    }
    expect(contents(split), `size ${size}`).toEqual(contents(whole));
    if (size === 1) expect(steps).toBeGreaterThan(4);
  }
});
