/**
 * The values that the settings for a bucket accept. They are separate from the S3 client, so that
 * the command line can list them without loading it.
 * @module
 */

/** As for `addressing_style` in an AWS profile. */
export const addressingStyles = ["auto", "path", "virtual"] as const;

/** `none`, or a value of the header `x-amz-server-side-encryption`. */
export const sseAlgorithms = ["none", "AES256", "aws:kms", "aws:kms:dsse"] as const;
