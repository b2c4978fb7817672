/**
 * The errors of the SQS port. Codes and statuses follow the Amazon SQS API Reference, and the
 * messages match AWS's wherever programs may depend on them. A message may quote the request, so it
 * is sent only to the client.
 * @module
 */

const old = "AWS.SimpleQueueService.";

/** For each code, the HTTP status and, if it differs, the code in the Query protocol. */
const table = {
  AccessDeniedException: [403, "AccessDenied"],
  BatchEntryIdsNotDistinct: [400, `${old}BatchEntryIdsNotDistinct`],
  BatchRequestTooLong: [400, `${old}BatchRequestTooLong`],
  EmptyBatchRequest: [400, `${old}EmptyBatchRequest`],
  IncompleteSignature: [400],
  InternalFailure: [500],
  InvalidAction: [400],
  InvalidAddress: [404],
  InvalidAttributeName: [400],
  InvalidAttributeValue: [400],
  InvalidBatchEntryId: [400, `${old}InvalidBatchEntryId`],
  InvalidClientTokenId: [403],
  InvalidMessageContents: [400],
  InvalidParameterValue: [400],
  MalformedQueryString: [404],
  MissingAction: [400],
  MissingAuthenticationToken: [403],
  MissingParameter: [400],
  OverLimit: [403],
  QueueDoesNotExist: [400, `${old}NonExistentQueue`],
  QueueNameExists: [400, "QueueAlreadyExists"],
  ReceiptHandleIsInvalid: [404],
  RequestEntityTooLarge: [413],
  ResourceNotFoundException: [404],
  SerializationException: [400, "MalformedInput"],
  ServiceUnavailable: [503],
  SignatureDoesNotMatch: [403],
  TooManyEntriesInBatchRequest: [400, `${old}TooManyEntriesInBatchRequest`],
  UnknownOperationException: [404],
  UnsupportedOperation: [400, `${old}UnsupportedOperation`],
} as const satisfies Record<string, readonly [number, string?]>;

type SqsCode = keyof typeof table;

/**
 * The errors that are not part of the SQS service model. At AWS they come from the framework that
 * all services share, so in the JSON protocol they have its namespace and these names.
 */
const frameworkNames: Partial<Record<SqsCode, string>> = {
  AccessDeniedException: "AccessDeniedException",
  IncompleteSignature: "IncompleteSignatureException",
  InternalFailure: "InternalFailure",
  InvalidAction: "UnknownOperationException",
  InvalidClientTokenId: "UnrecognizedClientException",
  InvalidParameterValue: "InvalidParameterValueException",
  MissingAuthenticationToken: "MissingAuthenticationTokenException",
  MissingParameter: "MissingRequiredParameterException",
  RequestEntityTooLarge: "RequestEntityTooLargeException",
  SerializationException: "SerializationException",
  ServiceUnavailable: "ServiceUnavailableException",
  SignatureDoesNotMatch: "InvalidSignatureException",
};

/** A message quotes at most this many characters of a value. */
const quotedMax = 1024;

export class SqsError extends Error {
  override readonly name = "SqsError";
  readonly code: SqsCode;
  readonly status: number;
  readonly queryCode: string;
  /** The limit or the cause, if AWS's message omits it. Only the admin port shows it. */
  hint = "";

  constructor(code: SqsCode, message: string, options?: ErrorOptions) {
    super(message.slice(0, 2 * quotedMax), options);
    const [status, queryCode = code]: readonly [number, string?] = table[code];
    this.code = code;
    this.status = status;
    this.queryCode = queryCode;
  }

  withHint(hint = ""): this {
    this.hint = hint;
    return this;
  }

  /** The member `__type` in the JSON protocol. */
  get jsonType(): string {
    const name = frameworkNames[this.code];
    return name ? `com.amazon.coral.service#${name}` : `com.amazonaws.sqs#${this.code}`;
  }

  get fault(): "Sender" | "Receiver" {
    return this.status < 500 ? "Sender" : "Receiver";
  }
}

export const invalid = (text: string): SqsError => new SqsError("InvalidParameterValue", text);

export function invalidValue(name: string, value: string | number, reason: string): SqsError {
  const quoted = String(value).slice(0, quotedMax);
  return invalid(`Value ${quoted} for parameter ${name} is invalid. Reason: ${reason}`);
}

export const missingText = (name: string): string =>
  `The request must contain the parameter ${name}.`;

/** @throws MissingParameter for an absent value, an empty string or an empty list. */
export function required<Value>(value: Value | undefined, name: string): Value {
  const isEmpty = value === "" || (Array.isArray(value) && value.length === 0);
  if (value === undefined || isEmpty) throw new SqsError("MissingParameter", missingText(name));
  return value;
}

/**
 * Checks an optional number.
 * @param range - The wording of the range in the message. @throws InvalidParameterValue.
 */
export function within<Value extends number | undefined>(
  value: Value,
  name: string,
  min: number,
  max: number,
  range?: string,
): Value {
  if (value === undefined || (value >= min && value <= max)) return value;
  throw invalidValue(name, value, `Must be ${range ?? `between ${min} and ${max}`}, if provided.`);
}

export const noSuchQueue = (): SqsError =>
  new SqsError("QueueDoesNotExist", "The specified queue does not exist.");

export const noSuchAction = (name: string): SqsError =>
  new SqsError("InvalidAction", `The action ${name} is not valid for this endpoint.`);
