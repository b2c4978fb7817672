/**
 * The parameters of CONFIG as commands see them. `config/` implements them.
 * @module
 */

export interface SettingChange {
  /** In lower case. */
  readonly name: string;
  readonly value: string;
}

/** CONFIG parameters by lower-case name, as text. */
export interface ConfigParameters {
  readonly names: readonly string[];
  get(name: string): string | null;
  /** Used for a server whose sockets change at runtime. It does not open or close anything. */
  showSocket(name: "port" | "tls-port" | "bind" | "unixsocket", value: string): void;
  /** True if changing the parameter requires a write to the log. */
  isReplicated(name: string): boolean;
  /** @returns null, or the error text. */
  set(name: string, value: string): string | null;
  /**
   * Sets parameters that all replicas share. The values must already have been validated. Resolves
   * when the change is durable. @throws CommandError if the node does not accept writes.
   */
  share(changes: readonly SettingChange[]): Promise<void>;
  /** True for a parameter whose file CONFIG SET reads, even if the path is the same. */
  namesFile(name: string): boolean;
  /**
   * Reads the files that the changes name.
   * @returns a function that switches to them, and that returns null or the error text.
   */
  prepareFiles(changes: readonly SettingChange[]): Promise<() => string | null>;
  reset?(): void;
  /** True for a setting of `serve`, even if it is not a parameter. */
  isOfStart(name: string): boolean;
  /** Absolute path of the configuration file, or "" if there is none. */
  readonly filePath: string;
  /** See `ConfigRewriter`. */
  readonly rewriter: {
    begin(): void;
    touch(name: string): void;
    rewrite(): Promise<void>;
  };
}
