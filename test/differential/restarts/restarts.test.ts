// Goal: a node replies as Redis 8.8 does, in RESP2 and RESP3, even though it is killed, is
// restarted and evicts data.
// Method: send random batches of commands and transactions to both and compare all replies. If one
// differs, print the shortest script that shows it, for src/state/commands/testdata, or for
// `scripts.txt` here if it needs a restart, an eviction or a transaction. STRONGROOM_TEST_MINUTES
// sets the time, or STRONGROOM_TEST_STEPS the number of commands. The default is a fixed number of
// rounds.
// @module-tag redis8

import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { runSeed, sized } from "../../../src/platform/testing/sized.ts";
import { readScripts } from "../../../src/state/commands/testing/script.ts";
import type { Running } from "../../support/peers.ts";
import { Choices, seeds } from "../random.ts";
import { startRedis } from "../redis.ts";
import { differenceIn } from "./difference.ts";
import { shrinkMsMax } from "./minimal.ts";
import { NodeSubject } from "./node.ts";
import { Pair } from "./pair.ts";
import { longStringSteps, randomSteps } from "./steps.ts";

const minutes = Number(process.env.STRONGROOM_TEST_MINUTES ?? sized(0, 5));
const stepsMin = Number(process.env.STRONGROOM_TEST_STEPS ?? 0);
const stepsOfRound = 5000;
/** At least one round for each protocol. */
const roundsMin = Math.max(2, Math.ceil(stepsMin / stepsOfRound));

let redis: Running;
let pair: Pair;

beforeAll(async () => {
  redis = await startRedis();
  pair = new Pair(redis.port, new NodeSubject());
});

afterAll(async () => {
  pair?.close();
  await redis?.stop();
});

const scripts = readScripts(readFileSync(new URL("scripts.txt", import.meta.url), "utf8"));

for (const { name, rows } of scripts)
  test(`restarts: the replies are those of Redis: ${name}`, async () => {
    for (const resp3 of [false, true]) {
      await pair.reset(resp3);
      expect(await pair.play(rows.map((row) => row.args))).toBe(null);
    }
  });

for (const addon of ["on", "off"])
  test(`restarts: the replies over TLS are those of Redis, with the addon ${addon}`, {
    timeout: shrinkMsMax + sized(120_000, 1200_000),
  }, async () => {
    const environment = { STRONGROOM_NATIVE: addon };
    const secure = new Pair(redis.port, new NodeSubject({ tls: true, environment }));
    onTestFinished(() => secure.close());
    for (const seed of seeds(1, 2, 3, 4)) {
      const c = new Choices(seed);
      for (const steps of [
        randomSteps(c, sized(2000, 20_000)),
        longStringSteps(c, sized(100, 2000)),
      ])
        expect(await differenceIn(secure, steps, { seed, resp3: seed % 2 === 1 })).toBe(null);
    }
  });

const timeMsMax = minutes * 60_000;

test("restarts: the replies to random commands are those of Redis", {
  timeout: timeMsMax + shrinkMsMax + roundsMin * 30_000,
}, async () => {
  const end = performance.now() + timeMsMax;
  const [first = 0] = seeds(runSeed());
  const differences: string[] = [];
  for (let seed = first; seed < first + roundsMin || performance.now() < end; seed++) {
    const steps = randomSteps(new Choices(seed), stepsOfRound);
    const difference = await differenceIn(pair, steps, { seed, resp3: seed % 2 === 1 });
    if (difference === null) continue;
    console.log(difference);
    differences.push(difference);
  }
  const compared = [...pair.compared.values()].reduce((sum, count) => sum + count, 0);
  console.log(`${compared} replies compared, from seed ${first}`);
  expect(differences).toEqual([]);
});
