/**
 * ACL GENPASS [bits]. A random password of 256 or the given number of bits, in hexadecimal digits.
 * @module
 */
import { subcommandSyntax } from "../../../../../state/commands/container.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { command, sessionFlags } from "../../define.ts";

const bitsMax = 4096;
const badBits =
  "ERR ACL GENPASS argument must be the number of bits for the output password, a positive " +
  `number up to ${bitsMax}`;

export const genpass = command({
  name: "genpass",
  arity: -2,
  flags: sessionFlags,
  since: "6.0.0",
  summary: "Generates a random password in hexadecimal",
  complexity: "O(bits)",
  arguments: "bits:integer?",
  run: ({ server, args, reply }) => {
    if (args.count > 1) throw subcommandSyntax("acl", "genpass");
    const bits = args.count === 0 ? 256 : args.long(0);
    if (bits < 1 || bits > bitsMax) throw new CommandError(badBits);
    const digits = Math.ceil(bits / 4);
    const random = server.host.random.secret(Math.ceil(digits / 2), "password");
    reply.bulkText(random.toString("hex").slice(0, digits));
  },
});
