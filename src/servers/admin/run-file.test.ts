// Goal: a command that looks for the running node never reads a part of its address or token.
import { test } from "vitest";
import { systemRandom } from "../../platform/crypto/random.ts";
import { checkReplacement } from "../../platform/testing/durability.ts";
import { tokenFile, writeRunFile } from "./run-file.ts";
import { drawToken } from "./token.ts";

test("run file: it is replaced atomically", () =>
  checkReplacement("/state/node.json", /"url": "u"\n\}\n$/, (disk) =>
    writeRunFile(disk, "/state", "/", { pid: 1, url: "u" }),
  ));

test("token file: it is replaced atomically and durably", () =>
  checkReplacement(tokenFile("/state"), /^\w{64}\n$/, (disk) =>
    drawToken(disk, systemRandom, tokenFile("/state")),
  ));
