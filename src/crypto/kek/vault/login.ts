/**
 * Obtains the token from VAULT_TOKEN, from a file that an agent updates, or from a login (AppRole,
 * Kubernetes, JWT). A token may expire while the node runs for months. The KEK is rarely used, so a
 * login token is not renewed. It is discarded shortly before it expires or when it is rejected, and
 * the next call logs in again. renewal.ts renews a token that the operator has provided.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { readVariable, takeFromEnvironment } from "../../../platform/process/variables.ts";
import type { KekDeps } from "../deps.ts";
import { noteRejection, wasRejected } from "../rejections.ts";
import type { Attempt } from "../retry.ts";
import { readSecretText, UnsetCredentials } from "../secrets.ts";
import { objectIn, textIn, type VaultClient, VaultRefusal } from "./client.ts";
import { type VaultSpec, variableNames } from "./spec.ts";

const kubernetesTokenFile = "/var/run/secrets/kubernetes.io/serviceaccount/token";
/** Fraction of its lease after which a token is treated as expired. */
const leaseShare = 0.8;
const rejectedId =
  "the approle login was rejected; to avoid locking the role, this secret id is not sent again " +
  "until its file changes or the process receives SIGHUP";

export class VaultLogin {
  readonly #spec: VaultSpec;
  readonly #deps: KekDeps;
  readonly #client: VaultClient;
  #token: string | null = null;
  #endsMs = Number.POSITIVE_INFINITY;
  #loggingIn: Promise<string> | null = null;

  constructor(spec: VaultSpec, deps: KekDeps, client: VaultClient) {
    this.#spec = spec;
    this.#deps = deps;
    this.#client = client;
    // Remove the secrets from the environment immediately, not only at the first request.
    for (const name of ["TOKEN", "SECRET_ID"]) this.#secret(name);
  }

  /** @throws KEK_CREDENTIALS, KEK_DENIED; errors of the client. */
  async token(attempt: Attempt): Promise<string> {
    if (this.#token !== null && this.#deps.clock.monotonicMs() < this.#endsMs) return this.#token;
    this.#endsMs = Number.POSITIVE_INFINITY;
    if (this.#spec.auth === "token") return this.reread();
    // Concurrent calls share a login, because each failed one counts toward a lockout.
    this.#loggingIn ??= this.#login(attempt).finally(() => {
      this.#loggingIn = null;
    });
    this.#token = await this.#loggingIn;
    return this.#token;
  }

  /**
   * The provided token that the next startup would use, which an agent may have replaced.
   * @throws KEK_CREDENTIALS.
   */
  async reread(): Promise<string> {
    this.#token = await this.#given();
    return this.#token;
  }

  /** Called after a token is rejected. Returns true if a different token may be available. */
  async replace(refused: string): Promise<boolean> {
    if (this.#token === refused) this.#token = null;
    if (this.#spec.auth !== "token") return true;
    return this.#tokenFile() !== null && (await this.#given()) !== refused;
  }

  close(): void {
    this.#token = null;
  }

  #secret(name: string): string | null {
    return takeFromEnvironment(this.#deps.environment, variableNames(this.#spec.provider, name));
  }

  #variable(name: string): string | null {
    return readVariable(this.#deps.environment, variableNames(this.#spec.provider, name));
  }

  #tokenFile(): string | null {
    return this.#spec.tokenFile ?? this.#variable("TOKEN_FILE");
  }

  async #given(): Promise<string> {
    const { provider, tokenFile } = this.#spec;
    const named = tokenFile === null ? this.#secret("TOKEN") : null;
    if (named !== null) return headerSafe(named);
    const file = this.#tokenFile();
    if (file !== null) return headerSafe(await readSecretText(this.#deps.volumes, file));
    const [token] = variableNames(provider, "TOKEN");
    throw new UnsetCredentials(`neither ${token} nor ${token}_FILE is set`);
  }

  async #login(attempt: Attempt): Promise<string> {
    const { auth, authMount } = this.#spec;
    const body = await (auth === "approle" ? this.#appRole() : this.#jwt());
    // Only AppRole is subject to Vault's lockout, and its secret rarely changes.
    const { secret_id: secretId, role_id: roleId } = body;
    const account = JSON.stringify([this.#spec.origin, this.#spec.namespace, authMount, roleId]);
    if (secretId !== undefined && wasRejected(account, secretId))
      throw new StrongroomError("KEK_DENIED", rejectedId);
    try {
      const answer = await this.#client.ask("POST", `auth/${authMount}/login`, null, body, attempt);
      const granted = objectIn(answer, "auth");
      const seconds = Number(granted.lease_duration);
      if (seconds > 0) this.#endsMs = this.#deps.clock.monotonicMs() + seconds * 1000 * leaseShare;
      return headerSafe(textIn(granted, "client_token"));
    } catch (error) {
      const isOfService = error instanceof VaultRefusal && error.isOfService;
      if (!isOfService || ![400, 401, 403, 404].includes(error.status)) throw error;
      // A wrong secret id or role returns 400, and a role that is locked for a while returns 403.
      const isFinal = secretId !== undefined && error.status === 400;
      if (isFinal) noteRejection(account, secretId);
      const detail = isFinal ? rejectedId : `the ${auth} login was rejected`;
      throw new StrongroomError("KEK_DENIED", detail, { cause: error });
    }
  }

  async #appRole(): Promise<Record<string, string>> {
    const { role, secretIdFile } = this.#spec;
    const roleId = role ?? this.#variable("ROLE_ID");
    if (roleId === null) throw new UnsetCredentials("approle needs role= or VAULT_ROLE_ID");
    const file = secretIdFile ?? this.#variable("SECRET_ID_FILE");
    const secretId =
      file === null ? this.#secret("SECRET_ID") : await readSecretText(this.#deps.volumes, file);
    if (secretId === null) throw new UnsetCredentials("approle needs VAULT_SECRET_ID or its file");
    return { role_id: roleId, secret_id: secretId };
  }

  async #jwt(): Promise<Record<string, string>> {
    const { auth, role, jwtFile } = this.#spec;
    if (role === null) throw new UnsetCredentials(`${auth} needs role=`);
    const file = jwtFile ?? (auth === "kubernetes" ? kubernetesTokenFile : null);
    if (file === null) throw new UnsetCredentials("jwt needs jwt-file=");
    return { role, jwt: await readSecretText(this.#deps.volumes, file, { shared: true }) };
  }
}

/**
 * A header cannot contain spaces or newlines, so such a token must have been copied incorrectly.
 */
function headerSafe(token: string): string {
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw new StrongroomError("KEK_CREDENTIALS", "the token contains spaces or is not ASCII");
}
