/**
 * Test helper: requests erasures from test nodes, and waits for them.
 * @module
 */
import { fresh, type TestNode } from "../../node/testing/harness.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { until } from "../../platform/testing/wait.ts";
import type { ErasureInfo, ErasureState } from "../../replica/api/erasure-api.ts";
import { certificateOf, certificateText } from "../erasure/certificate.ts";

function eraser(now: boolean) {
  return async ({ node }: TestNode, ...prefixes: string[]): Promise<string> => {
    const id = fresh();
    const bytes = prefixes.map((prefix) => Buffer.from(prefix));
    await node.erasure.erase(id, { prefixes: bytes, urgent: true, now });
    return id;
  };
}

/** Begins an erasure with an immediate cycle. @returns its id. */
export const erase = eraser(false);
/** The same with `--now`. */
export const eraseNow = eraser(true);

export async function untilState(
  { node }: TestNode,
  id: string,
  ...states: ErasureState[]
): Promise<ErasureInfo> {
  let status = await node.erasure.status(id);
  const holds = async (): Promise<boolean> => {
    status = await node.erasure.status(id);
    return states.includes(status.erasures[0].state);
  };
  await until(holds, () => JSON.stringify(status));
  return status.erasures[0];
}

/** Waits for the certificate of an erasure. @returns its text. */
export async function certified(node: TestNode, id: string): Promise<string> {
  await untilState(node, id, "erased");
  return certificateText(certificateOf([JSON.parse(await node.node.erasure.statement(id))]));
}

/** A clock that is ahead by `shift.ms`. */
export function shiftedClock() {
  const shift = { ms: 0 };
  const nowMs = () => systemClock.nowMs() + shift.ms;
  return {
    shift,
    clock: { ...systemClock, nowMs, monotonicMs: () => systemClock.monotonicMs() + shift.ms },
  };
}

/** Moves the clock until the leader reports a problem of the erasure. */
export async function untilBlocked(
  { node }: TestNode,
  id: string,
  shift: { ms: number },
): Promise<string> {
  let problem = "";
  await until(async () => {
    shift.ms += 500;
    [{ problem }] = (await node.erasure.status(id)).erasures;
    return problem !== "";
  });
  return problem;
}
