/**
 * ACL: users and their permissions (https://redis.io/docs/latest/operate/oss_and_stack/management/security/acl/).
 * @module
 */

import { container } from "../define.ts";
import { cat } from "./acl/cat.ts";
import { deluser } from "./acl/deluser.ts";
import { dryrun } from "./acl/dryrun.ts";
import { genpass } from "./acl/genpass.ts";
import { getuser } from "./acl/getuser.ts";
import { list } from "./acl/list.ts";
import { load } from "./acl/load.ts";
import { log } from "./acl/log.ts";
import { save } from "./acl/save.ts";
import { setuser } from "./acl/setuser.ts";
import { unblock } from "./acl/unblock.ts";
import { users } from "./acl/users.ts";
import { whoami } from "./acl/whoami.ts";

export const acl = container({
  name: "acl",
  arity: -2,
  since: "6.0.0",
  summary: "Manages users and their permissions",
  subcommands: [
    cat,
    deluser,
    dryrun,
    genpass,
    getuser,
    list,
    load,
    log,
    save,
    setuser,
    unblock,
    users,
    whoami,
  ],
});
