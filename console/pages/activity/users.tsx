/**
 * The ACL users. Changes are applied to every group as the logged-in user; otherwise an operator
 * could create a new user and read all data with it.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { usePoll } from "../../api/poll.ts";
import { useSession } from "../../api/session.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button } from "../../ui/controls.tsx";
import { count, plural } from "../../ui/format.ts";
import { Badge, Card } from "../../ui/layout.tsx";
import { UserLogin } from "../../ui/login.tsx";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { escaped, fromArray } from "../data/bytes.ts";
import { Pager } from "../data/parts.tsx";
import type { Redis } from "../data/redis.ts";
import { DeleteUser, EditUser, labelOf } from "./user-changes.tsx";
import { type ListedUser, loadUsers } from "./user-list.ts";

const usersPerPage = 100;
const rulesShownMax = 2000;

function Login({ user: { info, accessKeys } }: { user: ListedUser }) {
  const { enabled, noPassword, passwords } = info;
  return (
    <div class="row">
      {!enabled && <Badge>disabled</Badge>}
      {enabled && noPassword && <Badge tone="warn">needs no password</Badge>}
      {enabled && !noPassword && (
        <Badge tone={passwords > 0 ? "good" : "neutral"}>{plural(passwords, "password")}</Badge>
      )}
      {accessKeys > 0 && <Badge>{plural(accessKeys, "access key")}</Badge>}
    </div>
  );
}

function Rules({ user: { info, differences } }: { user: ListedUser }) {
  const text = escaped(fromArray(info.rules));
  return (
    <bdi class="rules mono">
      {text.length > rulesShownMax ? (
        <Clipped text={text} max={rulesShownMax} />
      ) : (
        text.split(" ").flatMap((rule, n) => [<span key={n}>{rule}</span>, " "])
      )}
      {differences.map(({ group, info: other }) => (
        <Badge key={group} tone="warn">
          {other === undefined ? "missing" : "different"} in group {group}
        </Badge>
      ))}
    </bdi>
  );
}

const columns: Column<ListedUser>[] = [
  {
    title: "User",
    cell: ({ name }) => (
      <div class="two-lines mono">
        <Clipped text={escaped(name) || '""'} max={60} />
      </div>
    ),
  },
  { title: "Login", cell: (user) => <Login user={user} /> },
  { title: "Rules", cell: (user) => <Rules user={user} /> },
  { title: "Clients", kind: "number", cell: ({ info }) => count(info.clients) },
];

export function Users({ redis, nodeId }: { redis: Redis; nodeId: string }) {
  const poll = usePoll((options) => loadUsers(redis.info, nodeId, options), [], 30_000);
  const [path, setPath] = useState<string[]>([]);
  const [logsIn, setLogsIn] = useState(false);
  // A dialog keeps the user as it was shown, even if the list changes or loses its row.
  const [dialog, show] = useState<ComponentChildren>(null);
  const close = () => show(null);
  const hasUser = useSession().user !== "";
  const { users = [], obstacle } = poll.data ?? {};
  const lacks = (command: string) => redis.lacks(command) ?? obstacle;
  const edit = (user: ListedUser | null) => ({
    lacks: lacks("ACL SETUSER"),
    onClick: () => show(<EditUser user={user} onClose={close} />),
  });
  const cell = (user: ListedUser) => (
    <>
      <Button small label={`Edit ${labelOf(user)}`} {...edit(user)}>
        Edit
      </Button>
      <Button
        small
        label={`Delete ${labelOf(user)}`}
        lacks={lacks("ACL DELUSER")}
        disabled={user.name === "default"}
        onClick={() => show(<DeleteUser user={user} onClose={close} />)}
      >
        Delete
      </Button>
    </>
  );
  const actions = hasUser ? (
    <Button kind="primary" icon="plus" disabled={poll.data === undefined} {...edit(null)}>
      New user
    </Button>
  ) : (
    <Button onClick={() => setLogsIn(true)}>Log in to edit</Button>
  );
  const scope = "Each group has its own users. Changes are applied to all groups.";
  const end = (path.length + 1) * usersPerPage;
  const rows = users.slice(end - usersPerPage, end);
  if (logsIn) return <UserLogin />;
  return (
    <Card
      title="Users"
      note={obstacle ?? (redis.info.groups.length > 1 && scope)}
      actions={actions}
    >
      <Loaded poll={poll}>
        {() => (
          <Table
            label="Users"
            rows={rows}
            empty="No users."
            rowKey={({ name }) => name}
            columns={hasUser ? [...columns, { title: "Actions", kind: "actions", cell }] : columns}
          />
        )}
      </Loaded>
      {(users.length > usersPerPage || path.length > 0) && (
        <Pager
          path={path}
          setPath={setPath}
          next={end < users.length ? "" : null}
          isEmpty={poll.data !== undefined && rows.length === 0}
        />
      )}
      {dialog}
    </Card>
  );
}
