/**
 * The random tokens that stand for key names in the console's addresses. Hazard: a browser writes
 * its history to disk, so a token must reveal nothing about its key. The names exist only in this
 * process's memory. See docs/design/administration.md#the-console.
 * @module
 */
import type { ServiceImpl } from "@connectrpc/connect";
import { StrongroomError } from "../../../base/errors.ts";
import type { Clock, Random } from "../../../base/ports.ts";
import { systemRandom } from "../../../platform/crypto/random.ts";
import { systemClock } from "../../../platform/process/clock.ts";
import type { DataService } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import type { ErasureSummary } from "../../../replica/api/erasure-api.ts";
import type { User } from "../../../state/acl/user.ts";
import { wireError } from "../errors.ts";
import { principalOf } from "../rights.ts";

export const keyLinkLimits = {
  nameBytesMax: 64 * 1024,
  ageMsMax: 12 * 3_600_000,
  /** These apply to each user, so that no user can displace the links of another. */
  countMax: 1000,
  bytesMax: 1 << 20,
} as const;

interface KeyAddress {
  readonly database: number;
  readonly key: Buffer;
}

interface Link extends KeyAddress {
  readonly owner: string;
  readonly createdMs: number;
}

export class KeyLinks {
  readonly #random: Random;
  readonly #clock: Pick<Clock, "sinceBootMs">;
  readonly #erasureState: () => string | null;
  /** By token, oldest first. */
  readonly #links = new Map<string, Link>();
  #seenErasureState: string | null = null;

  /**
   * @param erasureState - Returns a different text after each erasure, which ends all links. So
   *   does null, which means that the node may have missed one.
   */
  constructor(
    random: Random,
    clock: Pick<Clock, "sinceBootMs">,
    erasureState: () => string | null,
  ) {
    this.#random = random;
    this.#clock = clock;
    this.#erasureState = erasureState;
  }

  /**
   * @returns the token, which is the user's existing one for this key if there is one.
   * @throws ADMIN_REQUEST_INVALID if the name is too long.
   */
  create({ name: owner }: User, { database, key }: KeyAddress): string {
    const { nameBytesMax, countMax, bytesMax } = keyLinkLimits;
    if (key.length > nameBytesMax)
      throw new StrongroomError("ADMIN_REQUEST_INVALID", "the key name is longer than 64 KiB");
    this.#removeExpired();
    const own = [...this.#links].filter(([, link]) => link.owner === owner);
    const same = own.find(([, link]) => link.database === database && link.key.equals(key));
    const token = same?.[0] ?? this.#random.secret(16, "console-handle").toString("hex");
    let bytes = key.length;
    for (const [newer, [old, link]] of own.reverse().entries()) {
      bytes += link.key.length;
      if (old === token || newer + 1 >= countMax || bytes > bytesMax) this.#links.delete(old);
    }
    this.#links.set(token, { owner, database, key, createdMs: this.#clock.sinceBootMs() });
    return token;
  }

  /** Null if the token is unknown, or if the user's rules hide its key. */
  open(user: User, token: string): KeyAddress | null {
    this.#removeExpired();
    const link = this.#links.get(token);
    if (link === undefined || !user.allowsName(link.key)) return null;
    return { database: link.database, key: link.key };
  }

  #removeExpired(): void {
    const erasureState = this.#erasureState();
    if (erasureState === null || erasureState !== this.#seenErasureState) this.#links.clear();
    this.#seenErasureState = erasureState;
    const oldestMs = this.#clock.sinceBootMs() - keyLinkLimits.ageMsMax;
    for (const [token, { createdMs }] of this.#links) {
      if (createdMs >= oldestMs) break;
      this.#links.delete(token);
    }
  }
}

/** Both methods require the right `user`. */
export function keyLinkHandlers(
  erasure: () => ErasureSummary | undefined,
): Pick<ServiceImpl<typeof DataService>, "createKeyLink" | "openKeyLink"> {
  const links = new KeyLinks(systemRandom, systemClock, () => {
    const summary = erasure();
    return summary === undefined ? null : `${summary.open} ${summary.cycle}`;
  });
  return {
    createKeyLink({ database, key }, context) {
      try {
        const user = principalOf(context).user as User;
        return { token: links.create(user, { database, key: Buffer.from(key) }) };
      } catch (error) {
        throw wireError(error);
      }
    },
    openKeyLink({ token }, context) {
      const address = links.open(principalOf(context).user as User, token);
      return { found: address !== null, ...address };
    },
  };
}
