/**
 * The ACL users. Changes are applied to every group as the logged-in user; otherwise an operator
 * could create a new user and read all data with it.
 * @module
 */
import { useState } from "preact/hooks";
import type { UserInfo } from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { usePoll } from "../../api/poll.ts";
import { problemOf } from "../../api/problem.ts";
import { useSession } from "../../api/session.ts";
import { Button, Field, Select } from "../../ui/controls.tsx";
import { ChangeDialog, Opener } from "../../ui/dialog.tsx";
import { count, plural } from "../../ui/format.ts";
import { Badge, Card } from "../../ui/layout.tsx";
import { UserLogin } from "../../ui/login.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { escaped, fromArray, shortened, unescaped, utf8 } from "../data/bytes.ts";
import { typedFor } from "../data/forms.tsx";
import { Pager } from "../data/parts.tsx";
import { dataService, type Redis, type Words } from "../data/redis.ts";

const usersPerPage = 100;
const states = [true, false].map((isOn) => [isOn, isOn ? "Enabled" : "Disabled"] as const);
const resets = ["resetkeys", "resetchannels", "clearselectors", "-@all"];

const nameOf = ({ name }: UserInfo): string => shortened(fromArray(name), 60);

/** This node's group comes last, because changing one's own user may end the session. */
async function inAllGroups(redis: Redis, words: Words): Promise<void> {
  const done: number[] = [];
  for (const group of redis.info.groups.toReversed()) {
    await redis.one(words, { group, confirmed: true }).catch((error) => {
      if (done.length === 0) throw error;
      throw new Error(`The change reached only these groups: ${done}. ${problemOf(error).what}`);
    });
    done.push(group);
  }
}

interface EditProps {
  redis: Redis;
  /** Null when creating a new user. */
  user: UserInfo | null;
  all: readonly UserInfo[];
  onDone: () => void;
  onClose: () => void;
}

function EditUser({ redis, user, all, onDone, onClose }: EditProps) {
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  const [first] = useState(user && { isOn: user.enabled, rules: escaped(fromArray(user.rules)) });
  const [isOn, setOn] = useState(first?.isOn ?? true);
  const [rules, setRules] = useState(first?.rules ?? "");
  // Only edited fields are sent, so that setting a password does not restore a permission that was
  // revoked in the meantime.
  const state = isOn === first?.isOn ? [] : [isOn ? "on" : "off"];
  const words = rules.split(/\s+/).filter(Boolean).map(unescaped);
  const rights = rules === first?.rules ? [] : [...resets, ...words];
  const own = utf8(useSession().user);
  const locksOut =
    user !== null && fromArray(user.name) === own && [...state, ...rights].length > 0;
  const run = async () => {
    const named = user === null ? unescaped(name) : fromArray(user.name);
    if (user === null && all.some((one) => fromArray(one.name) === named))
      throw new Error("A user with this name already exists");
    const secret = password === "" ? [] : ["resetpass", `>${utf8(password)}`];
    const changes = [...state, ...rights, ...secret];
    await inAllGroups(redis, ["ACL", "SETUSER", named, ...changes]).finally(onDone);
    return "The user was saved.";
  };
  const title = user === null ? "New user" : `Edit ${nameOf(user)}`;
  return (
    <ChangeDialog
      verb="Save"
      typed={locksOut ? typedFor(own) : undefined}
      title={title}
      run={run}
      onClose={onClose}
    >
      {user === null && <Field mono required label="Name" value={name} onValue={setName} />}
      <Field
        label="New password"
        type="password"
        autocomplete="new-password"
        value={password}
        onValue={setPassword}
        required={user === null}
        hint={user !== null && "Replaces all of the user's passwords. Leave empty to keep them."}
      />
      <Field
        mono
        label="Rules"
        rows={4}
        value={rules}
        onValue={setRules}
        placeholder="~app:* +@read +@write"
        hint="As for ACL SETUSER: ~pattern for keys, &pattern for channels, +get or -@admin."
      />
      <Select label="State" value={isOn} onValue={setOn} options={states} />
      {locksOut && <p>This is your own user. You may lose the permission to undo the change.</p>}
    </ChangeDialog>
  );
}

function UserActions(props: Omit<EditProps, "onClose"> & { user: UserInfo; mayEdit: boolean }) {
  const { redis, user, onDone } = props;
  const name = fromArray(user.name);
  const run = async () => {
    await inAllGroups(redis, ["ACL", "DELUSER", name]).finally(onDone);
    return "The user was deleted.";
  };
  const title = `Delete ${nameOf(user)}`;
  return (
    <>
      <Opener
        small
        label={`Edit ${nameOf(user)}`}
        disabled={!props.mayEdit}
        dialog={(close) => <EditUser {...props} onClose={close} />}
      >
        Edit
      </Opener>
      <Opener
        small
        label={title}
        disabled={name === "default" || !redis.permits("ACL DELUSER")}
        dialog={(onClose) => (
          <ChangeDialog
            verb="Delete"
            typed={typedFor(name)}
            title={title}
            run={run}
            onClose={onClose}
          >
            <p>All of the user's connections will be closed. This cannot be undone.</p>
          </ChangeDialog>
        )}
      >
        Delete
      </Opener>
    </>
  );
}

const columns: Column<UserInfo>[] = [
  { title: "User", cell: (user) => <bdi class="two-lines mono">{nameOf(user)}</bdi> },
  {
    title: "Login",
    cell: ({ enabled, noPassword, passwords }) => {
      if (!enabled) return <Badge>disabled</Badge>;
      if (noPassword) return <Badge tone="warn">needs no password</Badge>;
      return (
        <Badge tone={passwords > 0 ? "good" : "neutral"}>{plural(passwords, "password")}</Badge>
      );
    },
  },
  {
    title: "Rules",
    cell: ({ rules }) => (
      <bdi class="rules mono">
        {shortened(fromArray(rules), 2000)
          .split(" ")
          .flatMap((rule, n) => [<span key={n}>{rule}</span>, " "])}
      </bdi>
    ),
  },
  { title: "Clients", kind: "number", cell: ({ clients }) => count(clients) },
];

export function Users({ redis, nodeId }: { redis: Redis; nodeId: string }) {
  const poll = usePoll((options) => dataService.listUsers({ nodeId }, options), [], 30_000);
  const [path, setPath] = useState<string[]>([]);
  const [logsIn, setLogsIn] = useState(false);
  const hasUser = useSession().user !== "";
  const { users: all = [], hasPatterns = false } = poll.data ?? {};
  // Rules with hidden patterns must not be saved.
  const mayEdit = hasPatterns && redis.permits("ACL SETUSER");
  const shared = { redis, all, onDone: poll.reload };
  const end = (path.length + 1) * usersPerPage;
  const actions = hasUser ? (
    <Opener
      kind="primary"
      icon="plus"
      disabled={!mayEdit}
      dialog={(close) => <EditUser {...shared} user={null} onClose={close} />}
    >
      New user
    </Opener>
  ) : (
    <Button onClick={() => setLogsIn(true)}>Log in to edit</Button>
  );
  const note = mayEdit
    ? redis.info.groups.length > 1 &&
      "Each group has its own users. Changes are applied to all groups."
    : "Changes require an ACL user who can run ACL SETUSER. A ? stands for a hidden pattern.";
  const cell = (user: UserInfo) => <UserActions {...shared} user={user} mayEdit={mayEdit} />;
  if (logsIn) return <UserLogin />;
  return (
    <Card title="Users" note={poll.data && note} actions={actions}>
      <Loaded poll={poll}>
        {() => (
          <Table
            label="Users"
            rows={all.slice(end - usersPerPage, end)}
            empty="No users."
            rowKey={({ name }) => fromArray(name)}
            columns={hasUser ? [...columns, { title: "Actions", kind: "actions", cell }] : columns}
          />
        )}
      </Loaded>
      {all.length > usersPerPage && (
        <Pager path={path} setPath={setPath} next={end < all.length ? "" : null} />
      )}
    </Card>
  );
}
