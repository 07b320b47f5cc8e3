import { inShell } from '../../../base/text/in-shell.ts';
import type { SecretProblem, SecretSource } from '../../core/observed/users.ts';

export type PasswordText =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'unusable'; readonly reason: SecretProblem; readonly message: string };

/** etcd hashes passwords with bcrypt, which reads no more than this many bytes. */
const bytesMax = 72;

/**
 * Decodes the password in a Secret from base64. It must be 1 to 72 bytes of UTF-8 without control
 * characters; spaces and non-ASCII characters are allowed. A line ending is refused rather than
 * trimmed, because other programs that read the Secret would send it and fail to log in.
 */
export function passwordText(
  { name, key }: SecretSource,
  data: Readonly<Record<string, string>> | undefined,
): PasswordText {
  const refuse = (why: string): PasswordText => {
    return { kind: 'unusable', reason: 'SecretInvalid', message: `Secret ${name}: ${why}` };
  };
  const encoded = data && Object.hasOwn(data, key) ? data[key] : undefined;
  if (encoded === undefined) return refuse(`it has no key ${key}`);
  const bytes = Buffer.from(encoded, 'base64');
  if (bytes.length === 0) return refuse(`its ${key} is empty`);
  if (bytes.length > bytesMax) return refuse(`its ${key} has more than ${bytesMax} bytes`);
  const text = bytes.toString('utf8');
  if (!Buffer.from(text).equals(bytes)) return refuse(`its ${key} is not UTF-8`);
  if (/[\r\n]/.test(text)) {
    return refuse(
      `its ${key} has a line end, which \`echo\` adds: ` +
        `make it with printf, or with kubectl's --from-literal=${inShell(key)}=PASSWORD`,
    );
  }
  if (/\p{Cc}/u.test(text)) return refuse(`its ${key} has control characters`);
  return { kind: 'text', text };
}
