/**
 * Loads the ACL users of a node, together with their counterparts in the other groups. A change
 * applies to all groups, so the page must know what it would replace in each of them.
 * @module
 */
import type { CallOptions } from "@connectrpc/connect";
import type { UserInfo } from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { problemOf } from "../../api/problem.ts";
import { type Bytes, fromArray } from "../data/bytes.ts";
import { dataService, type Redis } from "../data/redis.ts";

export interface ListedUser {
  readonly name: Bytes;
  readonly info: UserInfo;
  /** The user's version in each group that has it. */
  readonly expected: { readonly group: number; readonly version: string }[];
  /** The other groups in which the user is different, or missing. */
  readonly differences: readonly { readonly group: number; readonly info: UserInfo | undefined }[];
  /** In all groups. */
  readonly accessKeys: number;
}

interface UserList {
  readonly users: readonly ListedUser[];
  /** The reason why no user can be changed at present, if there is one. */
  readonly obstacle: string | undefined;
}

const summaryOf = (info: UserInfo | undefined): string =>
  info ? [info.enabled, info.noPassword, info.passwords, fromArray(info.rules)].join() : "";

function obstacleIn(group: number, users: readonly UserInfo[], hasPatterns: boolean) {
  if (!hasPatterns) return "Changes require an ACL user who can run ACL LIST. A ? hides a pattern.";
  if (users.every(({ version }) => version !== "")) return undefined;
  return `Group ${group} runs an older version. Until it is upgraded, use ACL SETUSER.`;
}

export async function loadUsers(
  { groups, nodes }: Redis["info"],
  nodeId: string,
  options: CallOptions,
): Promise<UserList> {
  const own = nodes.find((one) => one.nodeId === nodeId)?.group ?? groups[0];
  const load = async (group: number) => {
    const request = group === own ? { nodeId } : { group };
    const { users, hasPatterns } = await dataService.listUsers(request, options);
    const byName = new Map(users.map((info) => [fromArray(info.name), info]));
    return { group, byName, obstacle: obstacleIn(group, users, hasPatterns) };
  };
  const unread = (group: number) => (error: unknown) => ({
    group,
    byName: null,
    obstacle: `No user can be changed without group ${group}. ${problemOf(error).what}`,
  });
  const [shown, ...others] = await Promise.all([
    load(own),
    ...groups.filter((group) => group !== own).map((group) => load(group).catch(unread(group))),
  ]);
  const users = [...shown.byName].map(([name, info]): ListedUser => {
    const all = [shown, ...others].flatMap(({ group, byName }) =>
      byName === null ? [] : { group, info: byName.get(name) },
    );
    return {
      name,
      info,
      expected: all.flatMap(({ group, info }) => (info ? { group, version: info.version } : [])),
      differences: all.filter((one) => summaryOf(one.info) !== summaryOf(info)),
      accessKeys: all.reduce((sum, one) => sum + (one.info?.accessKeys ?? 0), 0),
    };
  });
  return { users, obstacle: [shown, ...others].find((one) => one.obstacle)?.obstacle };
}
