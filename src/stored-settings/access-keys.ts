/**
 * The access keys that sign requests to the SQS port. Each belongs to an ACL user. Hazard: a key
 * that is created while its user is being deleted or reset could escape that revocation.
 * @module
 */
import { CommandError } from "../state/keyspace/errors.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";
import type { Rows } from "./rows.ts";

/** Prefix for the id of an access key. Such a row contains "user secret created". */
export const accessKeyRows = "access key ";
/**
 * The row that counts new access keys, and users who were deleted or reset. Concurrent changes of
 * this kind conflict on this row.
 */
export const accessKeyGuard = "access keys";
const accessKeysMax = 10_000;

/** A signature needs the secret itself, not a digest. */
interface AccessKey {
  readonly id: string;
  readonly user: string;
  readonly secret: string;
  readonly createdMs: number;
}

export class AccessKeys {
  private readonly rows: Rows;
  private readonly hasUser: (name: string) => boolean;

  constructor(rows: Rows, hasUser: (name: string) => boolean) {
    this.rows = rows;
    this.hasUser = hasUser;
  }

  get(id: string): AccessKey | null {
    const [user, secret, created] = this.rows.get(accessKeyRows + id).split(" ");
    return user === "" ? null : { id, user, secret, createdMs: Number(created) };
  }

  get all(): AccessKey[] {
    return this.rows
      .namesWith(accessKeyRows)
      .flatMap((name) => this.get(name.slice(accessKeyRows.length)) ?? []);
  }

  /** The number of keys, by user. */
  get counts(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { user } of this.all) counts.set(user, (counts.get(user) ?? 0) + 1);
    return counts;
  }

  /** @throws CommandError if the user does not exist, or if the node does not accept writes. */
  add({ id, user, secret, createdMs }: AccessKey): Promise<void> {
    const { rows } = this;
    return rows.commit(() => {
      if (!this.hasUser(user)) throw new CommandError("ERR there is no such ACL user");
      if (rows.namesWith(accessKeyRows).length >= accessKeysMax)
        throw new CommandError(`ERR there are ${accessKeysMax} access keys already`);
      return [rows.change(accessKeyRows + id, `${user} ${secret} ${createdMs}`), this.nextGuard];
    });
  }

  /** @throws CommandError if the key does not exist, or if the node does not accept writes. */
  delete(id: string): Promise<void> {
    return this.rows.commit(() => {
      if (this.get(id) === null) throw new CommandError("ERR there is no such access key");
      return [this.rows.change(accessKeyRows + id, "")];
    });
  }

  /** The changes that delete all keys of these users. */
  revoking(users: ReadonlySet<string>): RowChange[] {
    if (users.size === 0) return [];
    const keys = this.all.filter(({ user }) => users.has(user));
    return [...keys.map(({ id }) => this.rows.change(accessKeyRows + id, "")), this.nextGuard];
  }

  private get nextGuard(): RowChange {
    return this.rows.change(accessKeyGuard, String(Number(this.rows.get(accessKeyGuard)) + 1));
  }
}
