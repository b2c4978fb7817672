/**
 * Addresses of keys. Hazard: browsers write their history to disk, so an address must not contain
 * a key name. It has a random token instead, which the node maps to the name in memory. See
 * docs/design/administration.md#the-console.
 * @module
 */
import { reportFailure } from "../../ui/dialog.tsx";
import { type Bytes, fromArray, shortened, toArray } from "./bytes.ts";
import { dataService } from "./redis.ts";

interface KeyAddress {
  readonly database: number;
  readonly name: Bytes;
}

/** The fragment that opens a key on the Data page. */
export async function fragmentOf({ database, name }: KeyAddress): Promise<string> {
  const { token } = await dataService.createKeyLink({ database, key: toArray(name) });
  return `#/data/${token}`;
}

/** The token in the current address, or "" if it has none. */
export const currentToken = (): string => /^#\/data\/(\w+)$/.exec(location.hash)?.[1] ?? "";

/** Null if the node no longer knows the token, or if the user may not access its key. */
export async function addressOf(token: string): Promise<KeyAddress | null> {
  const { found, database, key } = await dataService.openKeyLink({ token });
  return found ? { database, name: fromArray(key) } : null;
}

/** The name of a key, which opens it on the Data page. */
export function KeyLink(address: KeyAddress) {
  const open = () => fragmentOf(address).then((hash) => location.assign(hash), reportFailure);
  return (
    <button type="button" class="key-link mono" onClick={open}>
      <bdi>{shortened(address.name, 120)}</bdi>
    </button>
  );
}
