// Goal: a log is closed from outside only if it is the expected one, and no node is running in it.
import { expect, test } from "vitest";
import { etcdLogDefaults } from "../format/limits.ts";
import { addMember, keys, other, own } from "../testing/group.ts";
import { checkConditions, puts } from "../testing/model.ts";
import { EtcdHome } from "./home.ts";

test.for([
  ["move", keys.removed],
  ["removal", keys.moved],
] as const)("home: a %s closes only a log whose leases have expired", ([reason, otherMark]) =>
  checkConditions({
    async prepare(etcd) {
      etcd.put(keys.keyring, "seen");
      etcd.put(keys.leader, other);
      addMember(etcd);
      const home = new EtcdHome(etcd.ports.channel, keys, etcd.ports);
      return async () => {
        await home.close(Buffer.from("seen"), reason);
        expect(etcd.time.clock.nowMs()).toBeGreaterThan(etcdLogDefaults.validMs);
        return [(await home.inspect()).closedFor, etcd.get(keys.leader), etcd.get(keys.lost)];
      };
    },
    rivals: {
      "a node has renewed its lease": puts(keys.liveness(other)),
      "a node has started": puts(keys.liveness(own)),
      "a node is busy": puts(keys.syncedOf(other)),
      "the keyring has changed": puts(keys.keyring, "foreign"),
      "the log was closed for the other reason": puts(otherMark),
    },
    won: [reason, "", "1"],
    lost: "HOME_IN_USE",
  }),
);
