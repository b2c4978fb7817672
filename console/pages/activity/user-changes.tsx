/**
 * The dialogs that change a user. Each sends the versions that the list had when it was opened, so
 * the node refuses the change if anyone else has made one since.
 * @module
 */
import { useState } from "preact/hooks";
import { useSession } from "../../api/session.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Field, Select } from "../../ui/controls.tsx";
import { ChangeDialog } from "../../ui/dialog.tsx";
import { plural } from "../../ui/format.ts";
import { Banner } from "../../ui/layout.tsx";
import { escaped, fromArray, shortened, toArray, unescaped, utf8 } from "../data/bytes.ts";
import { typedFor } from "../data/forms.tsx";
import { dataService } from "../data/redis.ts";
import type { ListedUser } from "./user-list.ts";

/** The node waits for the leaders, and then for each group in turn. */
const callOptions = { timeoutMs: 60_000 };
const states = [true, false].map((isOn) => [isOn, isOn ? "Enabled" : "Disabled"] as const);
/** These take away every permission, so that the user has only the rules that follow. */
const resets = ["resetkeys", "resetchannels", "alldbs", "clearselectors", "-@all"];

export const labelOf = ({ name }: ListedUser): string => shortened(name, 60);

function Differences({ user: { differences } }: { user: ListedUser }) {
  if (differences.length === 0) return null;
  return (
    <Banner tone="warn" title="This user is not the same in all groups.">
      {differences.map(({ group, info }) => (
        <p key={group}>
          {info === undefined ? (
            `Group ${group} has no such user, and will not get one.`
          ) : (
            <>
              In group {group}, it is {info.enabled ? "enabled" : "disabled"} and has{" "}
              {info.noPassword ? "no need of a password" : plural(info.passwords, "password")}. Your
              change applies there too. Its rules are:{" "}
              <code>
                <Clipped text={escaped(fromArray(info.rules))} max={200} />
              </code>
            </>
          )}
        </p>
      ))}
    </Banner>
  );
}

const formOf = (user: ListedUser | null) => ({
  name: "",
  password: "",
  isOn: user?.info.enabled ?? true,
  rules: user === null ? "" : escaped(fromArray(user.info.rules)),
  revokes: false,
});

/** The rules for the fields that were edited. The other groups may differ in the rest. */
function rulesOf(user: ListedUser | null, { isOn, rules }: ReturnType<typeof formOf>): string[] {
  const first = user && formOf(user);
  const words = rules.split(/\s+/).filter(Boolean).map(unescaped);
  if (words.some((word) => word.includes(" "))) throw new Error("A rule cannot contain a space");
  const [state, opposite] = isOn ? ["on", "off"] : ["off", "on"];
  const has = (rule: string): boolean => words.some((word) => word.toLowerCase() === rule);
  if (has(opposite))
    throw new Error(
      `The rule "${opposite}" contradicts the field State. Remove it, or change State`,
    );
  // `reset` disables the user, so the state follows it.
  return [
    ...(rules === first?.rules ? [] : [...resets, ...words]),
    ...(isOn === first?.isOn && !has("reset") ? [] : [state]),
  ];
}

/** @param props.user - Null for a new one. */
export function EditUser({ user, onClose }: { user: ListedUser | null; onClose: () => void }) {
  const first = formOf(user);
  const [form, setForm] = useState(first);
  const bound = <Name extends keyof typeof form>(name: Name) => ({
    value: form[name],
    onValue: (value: (typeof form)[Name]) => setForm((last) => ({ ...last, [name]: value })),
  });
  const own = utf8(useSession().user);
  const locksOut = user?.name === own && (form.isOn !== first.isOn || form.rules !== first.rules);
  const keys = plural(user?.accessKeys ?? 0, "access key");
  const run = async () => {
    const request = {
      name: toArray(user?.name ?? unescaped(form.name)),
      expected: user?.expected ?? [],
      rules: toArray(rulesOf(user, form).join(" ")),
      password: toArray(utf8(form.password)),
      revokeAccessKeys: form.revokes,
    };
    await dataService.changeUser(request, callOptions);
    return form.revokes ? `The user was saved, and has lost ${keys}.` : "The user was saved.";
  };
  const fates = [false, true].map((one) => [one, `${one ? "Revoke" : "Keep"} ${keys}`] as const);
  return (
    <ChangeDialog
      verb="Save"
      typed={locksOut ? typedFor(own) : undefined}
      title={user === null ? "New user" : `Edit ${labelOf(user)}`}
      run={run}
      onClose={onClose}
    >
      {user === null ? (
        <Field mono required label="Name" {...bound("name")} />
      ) : (
        <Differences user={user} />
      )}
      <Field
        label="New password"
        type="password"
        autocomplete="new-password"
        required={user === null}
        hint={user !== null && "Replaces all of the user's passwords. Leave empty to keep them."}
        {...bound("password")}
      />
      <Field
        mono
        label="Rules"
        rows={4}
        placeholder="~app:* +@read +@write"
        hint="As for ACL SETUSER: ~pattern for keys, &pattern for channels, +get or -@admin."
        {...bound("rules")}
      />
      <Select label="State" options={states} {...bound("isOn")} />
      {user !== null && user.accessKeys > 0 && (
        <Select label="SQS access keys" options={fates} {...bound("revokes")} />
      )}
      {locksOut && <p>This is your own user. You may lose the permission to undo the change.</p>}
    </ChangeDialog>
  );
}

export function DeleteUser({ user, onClose }: { user: ListedUser; onClose: () => void }) {
  const { name, expected, accessKeys } = user;
  const run = async () => {
    await dataService.changeUser({ name: toArray(name), expected, delete: true }, callOptions);
    return "The user was deleted.";
  };
  const keys = accessKeys > 0 ? `, and it loses ${plural(accessKeys, "SQS access key")}` : "";
  return (
    <ChangeDialog
      verb="Delete"
      typed={typedFor(name)}
      title={`Delete ${labelOf(user)}`}
      run={run}
      onClose={onClose}
    >
      <Differences user={user} />
      <p>All of the user's connections will be closed{keys}. This cannot be undone.</p>
    </ChangeDialog>
  );
}
