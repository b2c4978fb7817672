/**
 * The token with which a new node finds its group. Hazard: a node with a mistyped `--etcd-root`
 * would create a new, empty cluster, so the token also contains the group's id. It contains the id
 * of the peer key too, so that etcd cannot show the node an older key. The token is not
 * confidential, because the new node proves with a KEK that it may join.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";

const prefix = "join1.";
/** Separates the addresses of the home from those of the directory, if there are any. */
const directoryMark = "directory";

/** The fields are named after the flags of `serve`. */
interface JoinSettings {
  readonly clusterId: string;
  readonly group: string;
  readonly peerKeyMin: string;
  readonly etcdRoot: string;
  readonly etcd: readonly string[];
  readonly directoryEtcd?: readonly string[];
}

export function joinToken(settings: JoinSettings): string {
  const { clusterId, group, peerKeyMin, etcdRoot, etcd, directoryEtcd = [] } = settings;
  const directory = directoryEtcd.length === 0 ? [] : [directoryMark, ...directoryEtcd];
  const text = JSON.stringify([clusterId, group, peerKeyMin, etcdRoot, ...etcd, ...directory]);
  return prefix + Buffer.from(text).toString("base64url");
}

/** @throws CONFIG_INVALID. */
export function settingsInToken(token: string): JoinSettings {
  const fields = token.startsWith(prefix) ? parsed(token.slice(prefix.length)) : null;
  if (!Array.isArray(fields) || fields.length < 5 || fields.some((one) => typeof one !== "string"))
    throw new StrongroomError("CONFIG_INVALID", "copy the whole token from `cluster token`");
  const [clusterId, group, peerKeyMin, etcdRoot, ...urls] = fields;
  const settings = { clusterId, group, peerKeyMin, etcdRoot };
  const mark = urls.indexOf(directoryMark);
  if (mark === -1) return { ...settings, etcd: urls };
  return { ...settings, etcd: urls.slice(0, mark), directoryEtcd: urls.slice(mark + 1) };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(Buffer.from(text, "base64url").toString());
  } catch {
    return null;
  }
}
