// Goal: a member that has not caught up answers from what it knew, or says that it does not know.
import { expect, test, vi } from "vitest";
import { RelayPair } from "../peers/testing/relay-pair.ts";

function follower(knows: boolean) {
  const { follower } = new RelayPair();
  Object.assign(follower.engine, { hasCaughtUp: false });
  if (!knows) vi.spyOn(follower.engine, "known", "get").mockReturnValue(null);
  return follower.connect();
}

test.each([
  ["hello 3", /mode\r\n\$7\r\ncluster/, /mode\r\n\$7\r\nunknown/],
  ["info cluster", /cluster_enabled:1/, /# Cluster\s*$/],
  ["config get databases", /16\r\n$/, /\$0\r\n\r\n$/],
  ["config get cluster-enabled", /yes\r\n$/, /\$0\r\n\r\n$/],
  ["config rewrite", /without a config file/, /^-LOADING /],
  ["select 15", /^\+OK/, /^\+OK/],
  ["select 16", /out of range/, /^-LOADING /],
  ["cluster keyslot a", /^:15495/, /^-LOADING /],
  ["cluster countkeysinslot 1", /^-LOADING /, /^-LOADING /],
])("known state: `%s` uses no default", (line, withLastState, withoutState) => {
  expect(follower(true).call(line)).toMatch(withLastState);
  expect(follower(false).call(line)).toMatch(withoutState);
});
