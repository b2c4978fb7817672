/**
 * External dependencies of the KEK providers, which tests can replace.
 * @module
 */

import type { Clock, Random, Scheduler, Volumes } from "../../base/ports.ts";
import { loadPkcs11, type Pkcs11Driver } from "../../platform/crypto/pkcs11.ts";
import { loadPrimitives, type Primitives } from "../../platform/crypto/primitives.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { type HttpClient, systemHttp } from "../../platform/net/http.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { keepAliveScheduler, systemScheduler } from "../../platform/process/scheduler.ts";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import type { Environment } from "./env.ts";
import { type RetryLimits, retryLimits } from "./retry.ts";

export interface KekDeps {
  readonly primitives: Primitives;
  readonly random: Random;
  /** Variables with keys or tokens are removed after they are read. */
  readonly environment: Environment;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** See `RetryDeps`. */
  readonly retryScheduler: Scheduler;
  readonly limits: RetryLimits;
  readonly http: HttpClient;
  /** For key files and credential files. */
  readonly volumes: Volumes;
  /** Null without the native addon. */
  readonly pkcs11: () => Pkcs11Driver | null;
}

export function systemDeps(): KekDeps {
  return {
    primitives: loadPrimitives(),
    random: systemRandom,
    environment: process.env,
    clock: systemClock,
    scheduler: systemScheduler,
    retryScheduler: keepAliveScheduler,
    limits: retryLimits,
    http: systemHttp,
    volumes: systemVolumes,
    pkcs11: loadPkcs11,
  };
}
