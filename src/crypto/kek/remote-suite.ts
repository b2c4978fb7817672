/**
 * Tests that every remote KEK must pass when its service fails: it distinguishes temporary from
 * permanent errors, retries for a limited time, reveals no secrets, and makes no unnecessary
 * requests. Runs in addition to `kekSuite`, with a server that can simulate failures.
 * @module
 */

import { describe, expect, test } from "vitest";
import { isStrongroomError, type StrongroomError } from "../../base/errors.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { pause } from "../../platform/testing/wait.ts";
import { probeKek } from "./health.ts";
import type { KekProvider } from "./provider.ts";
import { type RetryLimits, retryLimits } from "./retry.ts";

/** Simulated failures, with the expected error code. */
const faultCodes = {
  /** No server listens. */
  down: "KEK_UNAVAILABLE",
  /** Accepts the request and never responds. */
  hang: "KEK_UNAVAILABLE",
  /** An internal error of the service, such as 500 or 503. */
  broken: "KEK_UNAVAILABLE",
  throttled: "KEK_UNAVAILABLE",
  denied: "KEK_DENIED",
  missing: "KEK_NOT_FOUND",
  disabled: "KEK_DISABLED",
  /** A response that is not from this service. */
  garbage: "KEK_REFUSED",
  /** The 404 of an ingress without a rule for the service, and the 400 of a proxy. */
  unrouted: "KEK_REFUSED",
  malformed: "KEK_REFUSED",
} as const;

export type Fault = keyof typeof faultCodes;

/** A service that is reached over HTTP can fail in all of these ways. */
export const httpFaults = Object.keys(faultCodes) as Fault[];

/** A server that can simulate failures. */
export interface RemoteHarness {
  /** Failures that this kind of service can have. */
  readonly faults: readonly Fault[];
  /** Opens key 1 or 2 again. */
  open(which: 1 | 2, limits: RetryLimits): Promise<KekProvider>;
  /** The next `count` calls fail in this way. */
  fail(fault: Fault, count: number): Promise<void>;
  /** Ends all simulated failures. */
  calm(): Promise<void>;
  /** Number of calls that reached the server. */
  calls(): number;
  /** Tokens and keys, which must not be in any error. */
  readonly secrets: readonly string[];
}

/** Short limits for tests, with the same proportions as the real ones. */
export const quickLimits: RetryLimits = {
  ...retryLimits,
  attemptMsMax: 1000,
  callMsMax: 4000,
  attemptsMax: 3,
  pauseMsMin: 5,
  pauseMsMax: 20,
  restMs: 60,
};

const dek = () => Buffer.from(Array.from({ length: 32 }, (_, i) => 200 - i));
const binding = Buffer.from("00112233445566778899aabbccddeeff0200000009", "hex");

async function failure(work: Promise<unknown>): Promise<StrongroomError> {
  const error = await work.then(
    () => expect.unreachable("it should have failed"),
    (reason: unknown) => reason,
  );
  expect(isStrongroomError(error), String(error)).toBe(true);
  return error as StrongroomError;
}

export function remoteKekSuite(name: string, start: () => Promise<RemoteHarness>): void {
  /** Runs a test with a new KEK. At the end, it closes the KEK and ends the simulated failures. */
  const on = async (body: (peer: RemoteHarness, kek: KekProvider) => Promise<void>) => {
    const peer = await start();
    const kek = await peer.open(1, quickLimits);
    try {
      await body(peer, kek);
    } finally {
      kek.close();
      await peer.calm();
    }
  };
  describe(`remote kek: ${name}`, () => {
    quiet(on);
    passing(on);
    lasting(on);
  });
}

type On = (body: (peer: RemoteHarness, kek: KekProvider) => Promise<void>) => Promise<void>;

function quiet(on: On): void {
  test("opening a KEK does not contact the service", async () => {
    await on(async (peer) => {
      const before = peer.calls();
      (await peer.open(2, quickLimits)).close();
      expect(peer.calls()).toBe(before);
    });
  });

  test("health: a working key is healthy, an unavailable one gives the reason", async () => {
    await on(async (peer, kek) => {
      const deps = { clock: systemClock, random: systemRandom };
      const good = await probeKek(kek, deps);
      expect(good).toMatchObject({ id: kek.id, healthy: true, reason: "" });
      expect(good.latencyMs).toBeGreaterThan(0);
      await peer.fail("down", Number.POSITIVE_INFINITY);
      const bad = await probeKek(kek, deps);
      expect(bad).toMatchObject({ id: kek.id, healthy: false });
      expect(bad.reason).toMatch(/^\[KEK_UNAVAILABLE\] ./);
    });
  });
}

function passing(on: On): void {
  test("a temporary failure is retried and not reported", async () => {
    await on(async (peer, kek) => {
      const wrapped = await kek.wrap(dek(), binding);
      for (const fault of ["broken", "throttled", "hang"] as const) {
        if (!peer.faults.includes(fault)) continue;
        await peer.fail(fault, 1);
        expect((await kek.unwrap(wrapped, binding)).equals(dek()), fault).toBe(true);
        await peer.fail(fault, 1);
        const other = await kek.wrap(dek(), binding);
        await peer.calm();
        expect((await kek.unwrap(other, binding)).equals(dek()), fault).toBe(true);
      }
    });
  });

  test("a longer failure is reported in time, is retryable, and ends with its cause", async () => {
    await on(async (peer, kek) => {
      const wrapped = await kek.wrap(dek(), binding);
      for (const fault of ["down", "hang", "broken", "throttled"] as const) {
        if (!peer.faults.includes(fault)) continue;
        await peer.fail(fault, Number.POSITIVE_INFINITY);
        const start = performance.now();
        const error = await failure(kek.unwrap(wrapped, binding));
        expect(performance.now() - start).toBeLessThan(quickLimits.callMsMax + 30_000);
        expect(error).toMatchObject({ code: "KEK_UNAVAILABLE", retryable: true });
        const again = await failure(kek.wrap(dek(), binding));
        expect(again.retryable, fault).toBe(true);
        await peer.calm();
        await pause(quickLimits.restMs + 20);
        expect((await kek.unwrap(wrapped, binding)).equals(dek()), fault).toBe(true);
      }
    });
  });

  test("a failing service does not get too many requests", async () => {
    await on(async (peer, kek) => {
      const wrapped = await kek.wrap(dek(), binding);
      const before = peer.calls();
      await peer.fail("broken", Number.POSITIVE_INFINITY);
      const asked = Array.from({ length: 20 }, () => kek.unwrap(wrapped, binding));
      for (const one of await Promise.allSettled(asked)) expect(one.status).toBe("rejected");
      await failure(kek.unwrap(wrapped, binding));
      const perCall = (peer.calls() - before) / 20;
      expect(perCall).toBeLessThanOrEqual(quickLimits.attemptsMax);
    });
  });
}

function lasting(on: On): void {
  test("a permanent failure has its own code, no retries, and reveals no secret", async () => {
    await on(async (peer, kek) => {
      const wrapped = await kek.wrap(dek(), binding);
      for (const fault of peer.faults.filter((one) => faultCodes[one] !== "KEK_UNAVAILABLE")) {
        await peer.fail(fault, Number.POSITIVE_INFINITY);
        const code = faultCodes[fault];
        const works = [() => kek.unwrap(wrapped, binding), () => kek.wrap(dek(), binding)];
        for (const work of works) {
          const error = await failure(work());
          expect(error, `${fault}: ${error.message}`).toMatchObject({ code, retryable: false });
          const text = `${error.stack} ${String(error.cause)}`;
          const secrets = [...peer.secrets, dek().toString("base64"), dek().toString("hex")];
          for (const secret of secrets) expect(text.includes(secret), fault).toBe(false);
        }
        await peer.calm();
      }
      expect((await kek.unwrap(wrapped, binding)).equals(dek())).toBe(true);
    });
  });

  test("every error says what is wrong, what is safe and what to do", async () => {
    await on(async (peer, kek) => {
      // The test above waits for a service that hangs.
      for (const fault of peer.faults.filter((one) => one !== "hang")) {
        await peer.fail(fault, Number.POSITIVE_INFINITY);
        const error = await failure(kek.wrap(dek(), binding));
        expect(error.explain().split("; ").length).toBeGreaterThanOrEqual(3);
        await peer.calm();
        await pause(quickLimits.restMs + 20);
      }
    });
  });
}
