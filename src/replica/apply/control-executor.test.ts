// Goal: a node acts on each effect of a control entry that protects its keys and nonces.
import { expect, test, vi } from "vitest";
import { Keystore } from "../../crypto/keystore.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { ControlExecutor } from "./control-executor.ts";

const salt = Buffer.alloc(32, 1);
const wrappedAs = (fill: number) => [{ kekId: "test:a", bytes: Buffer.alloc(60, fill) }];

/** An executor whose last entry had these effects. Its own session is 1. */
function executorAfter(changes: object) {
  const keystore = new Keystore(nodePrimitives);
  const deps = {
    keystore,
    keks: [],
    state: {
      cluster: Buffer.alloc(16),
      keys: new Map([[4, { id: 4, purpose: "log", wrappedKeys: wrappedAs(1) }]]),
    },
    session: { isOwn: (session: bigint) => session === 1n, forget: vi.fn() },
    keeper: { follow: vi.fn(async () => {}) },
    retiring: vi.fn(),
    stopping: () => false,
  };
  const none = {
    refusedLoads: [],
    clearIndexKey: null,
    unwrap: [],
    cutover: null,
    closed: [],
    opened: [],
  };
  const executor = new ControlExecutor(deps as never);
  Reflect.set(executor, "result", {
    outcome: { kind: "accepted" },
    effects: { ...none, ...changes },
  });
  return { ...deps, executor };
}

test("effects: a writer stops if its session is closed without a successor", async () => {
  const apply = (effects: object) => executorAfter(effects).executor.applyKeyEffects();
  await apply({ closed: [2n] });
  await apply({ closed: [1n], opened: [3n] });
  await expect(apply({ closed: [1n] })).rejects.toThrow("WRITER_SUPERSEDED");
});

test("effects: a refused registration stops only the node that planned it", async () => {
  const { executor } = executorAfter({
    refusedLoads: [{ registration: { salt }, code: "WRITER_CLONED" }],
  });
  executor.planned(Buffer.alloc(32));
  executor.planned(salt, ["WRITER_CLONED"]);
  await executor.applyKeyEffects();
  executor.planned(salt);
  await expect(executor.applyKeyEffects()).rejects.toThrow("WRITER_CLONED");
});

test.for([1, 2])(
  "effects: a prepared key is used only if it is the logged one (%i)",
  async (fill) => {
    const { executor, keystore } = executorAfter({ unwrap: [4] });
    const keys = [Buffer.alloc(32, 8), Buffer.alloc(32, 9)];
    for (const raw of keys) executor.prepare(4, wrappedAs(fill), raw);
    const applied = executor.applyKeyEffects();
    await (fill === 1 ? applied : expect(applied).rejects.toThrow("KEK_"));
    expect(keystore.matches(4, Buffer.alloc(32, 9))).toBe(fill === 1);
    expect(Buffer.concat(keys)).toEqual(Buffer.alloc(64));
  },
);

test("effects: a retired key and its sessions are dropped once the keyring is saved", async () => {
  const { executor, keystore, keeper, session } = executorAfter({ forget: [4], keyringFile: true });
  keystore.add(4, "log", salt);
  keeper.follow.mockRejectedValueOnce(new Error("disk"));
  await expect(executor.persistKeyringFile()).rejects.toThrow("disk");
  expect(keystore.has(4)).toBe(true);
  await executor.persistKeyringFile();
  expect([keystore.has(4), session.forget.mock.calls]).toEqual([false, [[4]]]);
});
