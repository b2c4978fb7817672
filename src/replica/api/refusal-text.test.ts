import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { refusalText } from "./refusal-text.ts";

test("refusal: clients try a write again that another leader may execute", () => {
  const deposed = refusalText(new StrongroomError("NODE_NOT_LEADER"));
  expect(deposed).toMatch(/^CLUSTERDOWN .*try again$/);
  expect(refusalText(new StrongroomError("NODE_STOPPING"))).toMatch(/^ERR \[NODE_STOPPING\]/);
});
