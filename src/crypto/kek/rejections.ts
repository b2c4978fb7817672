/**
 * Remembers the credentials that a service has rejected. Hazard: a few failed logins lock a Vault
 * role or a token's PIN for every node, and the retries of several nodes add up. The memory belongs
 * to the process, because key operations open a KEK anew.
 * @module
 */
import { hash } from "node:crypto";

/** A digest of the last rejected secret, by the account that it was meant for. */
const rejected = new Map<string, string>();

export function noteRejection(account: string, secret: string): void {
  rejected.set(account, hash("sha256", secret));
}

export function wasRejected(account: string, secret: string): boolean {
  return rejected.get(account) === hash("sha256", secret);
}

/** Permits one more attempt with each secret. Called for SIGHUP, and when a database is opened. */
export function forgetRejections(): void {
  rejected.clear();
}
