/**
 * The settings for a bucket. They are separate from the S3 client, so that neither the command line
 * nor the library's type declarations depend on the optional SDK.
 * @module
 */

/** As for `addressing_style` in an AWS profile. */
export const addressingStyles = ["auto", "path", "virtual"] as const;

/** `none`, or a value of the header `x-amz-server-side-encryption`. */
export const sseAlgorithms = ["none", "AES256", "aws:kms", "aws:kms:dsse"] as const;

/** The values of the `--backup-…` settings for a bucket. They override the environment. */
export interface BucketOptions {
  /** URL of a service other than Amazon S3. */
  readonly backupEndpoint?: string | undefined;
  /** Whether requests name the bucket in the path or in the host name. Default: `auto`. */
  readonly backupAddressing?: (typeof addressingStyles)[number] | undefined;
  /** The server-side encryption that uploads request. Default: `none`. */
  readonly backupSse?: (typeof sseAlgorithms)[number] | undefined;
  /** Id or ARN of the KMS key for `aws:kms`. Default: the bucket's key. */
  readonly backupSseKey?: string | undefined;
}
