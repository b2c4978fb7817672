// Goal: every part of a large entry is written under the conditions of its append.
import { expect, test } from "vitest";
import type { EtcdTransaction } from "../client/requests.ts";
import { writtenAt } from "../client/requests.ts";
import { keys } from "../testing/group.ts";
import { changing, checkConditions, puts } from "../testing/model.ts";
import { writeParts } from "./parts.ts";

test.for([0, 1, 2])("parts: there is no list of parts if part %i is refused", (number) =>
  checkConditions({
    async prepare({ ports }) {
      const transact = (one: EtcdTransaction) => ports.channel.transact(one, 1000);
      const place = { transact, keys, index: 1, term: 1, partBytesMax: 10 };
      const conditions = () => [writtenAt(keys.lost, 0)];
      return () => writeParts(Buffer.alloc(25), place, conditions, { parts: 0 });
    },
    target: changing(keys.part(1, 1, number)),
    rivals: { "the log is marked as lost": puts(keys.lost) },
    won: expect.any(Buffer),
    lost: null,
  }),
);
