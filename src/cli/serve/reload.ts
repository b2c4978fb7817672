/**
 * Handles SIGHUP: rereads the settings and passes them to the components that can be reconfigured
 * at run time. Invalid settings change nothing and are logged.
 * @module
 */

import type { Setting } from "../../settings/spec.ts";
import { type SettingName, settingNames, settingTable } from "../../settings/table.ts";
import type { Settings } from "../../setup/resolve.ts";
import { type Logger, loggableFields } from "./logger.ts";

type Commit = () => unknown;

/**
 * Validates the new settings, or throws without changing anything. The returned function applies
 * them, and is called only if no component has rejected them. Only the last component may make
 * changes during validation.
 */
export type Reloadable = (settings: Settings) => Promise<Commit>;

const reloaded: readonly SettingName[] = [
  "kek",
  "log-level",
  "tls-cert",
  "tls-key",
  "tls-key-file-pass",
  "tls-ca",
];
/** These files can be replaced, but adding or removing one requires a restart. */
const replaced: readonly SettingName[] = (["admin-tls", "etcd", "directory-etcd"] as const).flatMap(
  (name) => [`${name}-cert`, `${name}-key`, `${name}-ca`] as const,
);

/** The names of the changed settings that SIGHUP does not apply. */
export function settingsNeedingRestart(before: Settings, after: Settings): string[] {
  const old = before.file;
  const now = after.file;
  const parameters = new Set([...old.parameters.keys(), ...now.parameters.keys()]);
  return [
    ...changedSettings(before, after),
    ...[...parameters].filter((name) => old.parameters.get(name) !== now.parameters.get(name)),
    ...(old.users === now.users ? [] : ["user"]),
    ...(old.renames.text === now.renames.text ? [] : ["rename-command"]),
  ];
}

function changedSettings(before: Settings, after: Settings): SettingName[] {
  return settingNames.filter((name) => {
    const old = before[name];
    const now = after[name];
    if (reloaded.includes(name)) return false;
    if (replaced.includes(name)) return (old === undefined) !== (now === undefined);
    // Secrets are deleted from the environment after they are first read.
    const row: Setting = settingTable[name];
    if (row.secret === true && now === undefined) return false;
    return JSON.stringify(old) !== JSON.stringify(now);
  });
}

/** Adds the etcd passwords that were deleted from the environment when `before` was read. */
export function withEarlierSecrets(before: Settings, after: Settings): Settings {
  const kept = (["etcd", "directory-etcd"] as const)
    .filter((name) => after[`${name}-user`] !== undefined)
    .map((name) => `${name}-password` as const)
    .map((name) => [name, after[name] ?? before[name]]);
  return { ...after, ...Object.fromEntries(kept) };
}

export class Reload {
  private readonly read: () => Settings | Promise<Settings>;
  private readonly logger: Logger;
  /**
   * Null while the node is starting. A reload requested during startup runs once the node is
   * serving.
   */
  private parts: readonly Reloadable[] | null = null;
  private asked = false;
  private wasEverAsked = false;
  private busy = false;

  /** @param read - Throws if the settings are invalid. */
  constructor(read: () => Settings | Promise<Settings>, logger: Logger) {
    this.read = read;
    this.logger = logger;
  }

  request(): void {
    this.asked = true;
    this.wasEverAsked = true;
    void this.run();
  }

  /** Called whenever more components have opened. They catch up on any earlier request. */
  begin(parts: readonly Reloadable[]): void {
    this.asked = this.wasEverAsked;
    this.parts = parts;
    void this.run();
  }

  /** Called before the node closes. Later reload requests are ignored. */
  end(): void {
    this.parts = null;
  }

  private async run(): Promise<void> {
    if (this.parts === null || this.busy) return;
    this.busy = true;
    while (this.asked) {
      this.asked = false;
      try {
        const settings = await this.read();
        const commits: Commit[] = [];
        for (const take of this.parts ?? []) commits.push(await take(settings));
        // The node may be closing by now.
        if (this.parts === null) break;
        for (const commit of commits) await commit();
        this.logger.info("the configuration was reloaded");
      } catch (error) {
        this.logger.error(
          loggableFields(error),
          "the new configuration was rejected; the old one stays in use",
        );
      }
    }
    this.busy = false;
  }
}
