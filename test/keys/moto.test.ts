// Goal: a key in AWS KMS passes the tests of every KEK with a third-party emulator.
// @module-tag moto
import { afterAll, beforeAll } from "vitest";
import { isStrongroomError, StrongroomError } from "../../src/base/errors.ts";
import { systemDeps } from "../../src/crypto/kek/deps.ts";
import { openKek } from "../../src/crypto/kek/open.ts";
import type { KekProvider } from "../../src/crypto/kek/provider.ts";
import { kekSuite } from "../../src/crypto/kek/suite.ts";
import { type Moto, startMoto } from "../support/moto.ts";

let moto: Moto;
let arns: string[];

beforeAll(async () => {
  moto = await startMoto();
  arns = [await moto.createKey(), await moto.createKey()];
});
afterAll(() => moto?.close());

async function open(which: 1 | 2): Promise<KekProvider> {
  const environment = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test" };
  const spec = `aws:${arns[which - 1]}?endpoint=${moto.endpoint}`;
  const kek = await openKek(spec, { ...systemDeps(), environment });
  const { id, provider } = kek;
  return {
    id,
    provider,
    wrap: kek.wrap.bind(kek),
    close: () => kek.close(),
    // AWS returns IncorrectKeyException here; moto returns AccessDeniedException without a text.
    unwrap: (wrapped, place) =>
      kek.unwrap(wrapped, place).catch((error: unknown) => {
        if (!isStrongroomError(error, "KEK_DENIED")) throw error;
        throw new StrongroomError("KEK_WRONG", "another key");
      }),
  };
}

kekSuite("aws, moto", open, 13);
