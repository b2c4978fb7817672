/**
 * Renews a token that the operator has provided. Hazard: using a token does not extend it, and a
 * running node does not need its KEK, so an expired token would only be noticed at the next
 * startup. See the token auth method in Vault's HTTP API: `lookup-self` and `renew-self`.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Attempt } from "../retry.ts";
import { objectIn, type VaultClient } from "./client.ts";
import type { VaultLogin } from "./login.ts";

/** Even a long period is renewed this often, so that a stopped node has almost all of it left. */
const intervalMsMax = 3_600_000;
const intervalMsMin = 500;
/** Vault Agent replaces a token before less than this fraction of its lifetime is left. */
const warningShare = 0.1;

export class TokenRenewal {
  readonly #client: VaultClient;
  readonly #login: VaultLogin;
  readonly #clock: Clock;
  /** On the clock that includes the time during which the machine was suspended. */
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(client: VaultClient, login: VaultLogin, clock: Clock) {
    this.#client = client;
    this.#login = login;
    this.#clock = clock;
  }

  isDue(): boolean {
    return this.#clock.sinceBootMs() >= this.#dueMs;
  }

  /** @throws KEK_TOKEN_EXPIRING, KEK_CREDENTIALS; errors of the client. */
  async run(attempt: Attempt): Promise<void> {
    const token = await this.#login.reread();
    const ask = (method: "GET" | "POST", action: string) =>
      this.#client.ask(method, `auth/token/${action}`, token, null, attempt);
    const found = objectIn(await ask("GET", "lookup-self"), "data");
    // In seconds. A token that never expires has a lifetime of 0.
    const lifetime = Number(found.period || found.creation_ttl) || 0;
    let left = Number(found.ttl) || 0;
    if (found.renewable === true)
      left = Number(objectIn(await ask("POST", "renew-self"), "auth").lease_duration) || 0;
    // A token without a period cannot be renewed beyond its maximum lifetime.
    if (left < lifetime * warningShare)
      throw new StrongroomError("KEK_TOKEN_EXPIRING", `${Math.ceil(left / 60)} minutes are left`);
    const waitMs = lifetime === 0 ? intervalMsMax : Math.min((left * 1000) / 3, intervalMsMax);
    this.#dueMs = this.#clock.sinceBootMs() + Math.max(waitMs, intervalMsMin);
  }
}
