// Goal: the audit log shows all rights of a user, even if the rules are long.
import { expect, test } from "vitest";
import { User } from "../../state/acl/user.ts";
import { subjectOfChange } from "./audit.ts";
import { serverCommands } from "./commands/index.ts";

test("audit: a long list of commands does not hide the rights that follow it", () => {
  const padding = serverCommands.map(({ name }) => `(+${name})`).join(" ");
  const after = User.parse("shop", `on ${padding} (~* +@all)`, { openChannels: false });
  const { detail } = subjectOfChange({ name: "shop", before: null, after });
  expect(detail?.rights).toMatch(/^on .{500,}\(~\* \+@all\)$/);
});
