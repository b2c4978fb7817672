/**
 * The peer calls with which a search command reaches the leader of each group.
 * @module
 */
import { definePeerCall, longCallMsMax } from "../../peers/peer-call.ts";
import type { LocalGroup } from "./local-group.ts";
import type { CatalogRows, GroupCommand } from "./messages.ts";

const repeatable = { idempotent: true };
const once = { idempotent: false };

const part = (group: LocalGroup, command: GroupCommand) => group.part(command);

export const partCall = definePeerCall("search.part", repeatable, part);
/** Reading a cursor advances it. */
export const cursorCall = definePeerCall("search.cursor", once, part);

export const deleteCall = definePeerCall(
  "search.delete-documents",
  { ...repeatable, timeoutMs: longCallMsMax },
  (group: LocalGroup, command: GroupCommand) => group.deleteDocuments(command),
);

export const changeCall = definePeerCall(
  "search.change",
  once,
  (group: LocalGroup, command: GroupCommand) => group.change(command),
);

export const stampCall = definePeerCall("search.stamp", repeatable, (group: LocalGroup) =>
  group.definitions.stamp(),
);

export const rowsCall = definePeerCall("search.rows", repeatable, (group: LocalGroup) =>
  group.definitions.rows(),
);

export const adoptCall = definePeerCall(
  "search.adopt",
  repeatable,
  (group: LocalGroup, rows: CatalogRows) => group.definitions.adopt(rows),
);

export const searchCalls = [
  partCall,
  cursorCall,
  deleteCall,
  changeCall,
  stampCall,
  rowsCall,
  adoptCall,
];
