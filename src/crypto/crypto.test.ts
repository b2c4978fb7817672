// Goal: both crypto implementations pass the known-answer tests and keep the formats and security
// properties.

import { describe } from "vitest";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { cryptoSuite } from "./suite.ts";

cryptoSuite(loadPrimitives("node"));
describe("with the addon", { tags: "addon" }, () => {
  cryptoSuite(loadPrimitives());
});
