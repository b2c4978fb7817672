/**
 * Shows which `erase-within`, `rotate-after` and `backup-keep` a restored database will have.
 * @module
 */
import { formatDuration } from "../../base/duration.ts";
import type { PolicyTexts } from "../../replica/policies.ts";
import type { Settings } from "../../setup/resolve.ts";

interface ShownPolicy {
  readonly name: keyof PolicyTexts;
  readonly value: string;
  /** True if neither this machine's settings nor the backup have a value. */
  readonly isDefault: boolean;
  /** The original's value, or null if the backup has none. */
  readonly original: string | null;
}

export function shownPolicies(settings: Settings, inherited: PolicyTexts): ShownPolicy[] {
  const names = ["erase-within", "rotate-after", "backup-keep"] as const;
  return names.map((name) => {
    const show = (text: string): string => {
      if (text === "") return "none";
      return name === "rotate-after" ? text.replaceAll(" ", ", ") : formatDuration(Number(text));
    };
    const own = show([settings[name] ?? []].flat().join(" "));
    const original = inherited[name] === undefined ? null : show(inherited[name]);
    const isGiven = settings.file.explicit.has(name);
    const value = isGiven ? own : (original ?? own);
    return { name, value, isDefault: !isGiven && original === null, original };
  });
}

export function policyLines(policies: readonly ShownPolicy[]): string[] {
  const noteOf = ({ value, isDefault, original }: ShownPolicy): string => {
    if (original === null) return isDefault ? " (default)" : "";
    return value === original ? " (as the original had then)" : ` (the original had ${original})`;
  };
  return [
    "with this machine's settings, the database will have:",
    ...policies.map((one) => `  ${one.name.padEnd(14)}${one.value}${noteOf(one)}`),
  ];
}
