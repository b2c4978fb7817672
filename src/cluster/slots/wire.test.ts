// Goal: another group gets the same answers over the network as within the process, and an invalid
// request changes nothing.
import { expect, test } from "vitest";
import type { MovedKey } from "../../state/commands/server/moved-keys.ts";
import { SlotState } from "../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import type { GroupSide } from "./group-side.ts";
import { answer, RemoteSide } from "./wire.ts";

class RecordingSide implements GroupSide {
  readonly calls: unknown[] = [];
  async state(): Promise<SlotState> {
    return new SlotState(new Map([["owned", "0-9"]]));
  }
  async change(changes: readonly RowChange[]): Promise<boolean> {
    this.calls.push(changes);
    return true;
  }
  async nowMs(): Promise<number> {
    return 2 ** 41;
  }
  async write(row: RowChange, keys: readonly MovedKey[]): Promise<boolean> {
    this.calls.push([row, keys]);
    return false;
  }
}

test("wire: requests and replies arrive as they were sent", async () => {
  const side = new RecordingSide();
  const begin = async (target: number, slots: Uint8Array) => target * 100 + slots.indexOf(1);
  const remote = new RemoteSide((request) => answer(side, begin, request));
  const changes = [{ name: "owned", from: "0-9", to: "" }];
  const keys = [{ key: Buffer.from([0, 255]), expireAt: 2 ** 50, payload: Buffer.alloc(0) }];
  expect((await remote.state()).rows).toEqual(new Map([["owned", "0-9"]]));
  expect(await remote.change(changes)).toBe(true);
  expect(await remote.nowMs()).toBe(2 ** 41);
  const row = { name: "in:0", from: "1 receiving 5 0", to: "1 receiving 5 1" };
  expect(await remote.write(row, keys)).toBe(false);
  expect(side.calls).toEqual([changes, [row, keys]]);
  expect(await remote.begin(3, new Uint8Array(16384).fill(1, 7))).toBe(307);
});

test("wire: an invalid request is refused", async () => {
  const side = new RecordingSide();
  const requests = ["", "00000000", "0000000100000001ff", "000000010000000761"];
  for (const request of requests)
    await expect(answer(side, async () => 0, Buffer.from(request, "hex"))).rejects.toThrow(
      /FORMAT_/,
    );
  expect(side.calls).toEqual([]);
});
