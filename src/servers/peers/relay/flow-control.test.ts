// Goal: a follower reports every byte that it receives, so the leader's window never shrinks.
import { expect, onTestFinished, test, vi } from "vitest";
import { PeerStream } from "../stream.ts";
import { RelayPair } from "../testing/relay-pair.ts";

test("relay: every byte that is sent returns as credit, so no connection runs dry", async () => {
  const send = vi.spyOn(PeerStream.prototype, "send");
  const consumed = vi.spyOn(PeerStream.prototype, "consumed");
  onTestFinished(() => void vi.restoreAllMocks());
  const pair = new RelayPair();
  const client = pair.follower.connect();
  const lines = ["hello 3", "client tracking on", "get a", "setrange a 300000 x", "get a"];
  for (const line of [...lines, "select 1", "multi", "incr b", "exec"]) {
    client.send(line);
    await pair.settle();
  }
  const sentBytes = Buffer.concat(send.mock.calls.flat()).length;
  expect(sentBytes).toBeGreaterThan(300_000);
  expect(consumed.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0)).toBe(sentBytes);
});
