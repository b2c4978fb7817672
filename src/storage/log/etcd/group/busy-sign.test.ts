// Goal: a busy signal counts only for the liveness record for which it was armed.
import { test } from "vitest";
import { addMember, keys, other } from "../testing/group.ts";
import { checkConditions, deletes, recreates } from "../testing/model.ts";
import { busySign } from "./busy-sign.ts";

test("busy signal: it has no effect once its record is gone", () =>
  checkConditions({
    async prepare(etcd) {
      addMember(etcd);
      etcd.put(keys.liveness(other));
      const livenessKey = String(keys.liveness(other));
      const [{ created: createRevision }] = etcd.store.below(livenessKey);
      const syncedKey = String(keys.syncedOf(other));
      const signal = busySign({ livenessKey, syncedKey, createRevision, endpoints: [] });
      return async () => (await etcd.ports.channel.transact(signal, 1000)).succeeded;
    },
    rivals: {
      "the record was deleted": deletes(keys.liveness(other)),
      "the record was created again": recreates(keys.liveness(other)),
    },
    won: true,
    lost: false,
  }));
