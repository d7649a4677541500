import { z } from 'zod';
import { LatticeError } from '../base/errors/index.ts';

const HOST = /[a-z\d][\w.-]{0,252}|\[[\da-f:]{2,39}\]/.source;
const matching = (pattern: RegExp, message: string) => z.string().max(400).regex(pattern, message);
const line = matching(/^[^\p{Cc}\p{Cs}]+$/u, 'must be one line, and not empty');
const path = matching(/^(?!(.*\/)?\.\.?(\/|$))[\p{L}\d _./@+-]*$/u, 'must be a plain folder name').default('');
const url = (rest: string, example: string) =>
  matching(new RegExp(`^https?://(${HOST})(:\\d{1,5})?${rest}$`, 'iu'), `must be an address such as ${example}`);

const s3 = z.strictObject({
  type: z.literal('s3'),
  endpoint: url('/?', 'https://s3.example.com'),
  region: matching(/^[\w-]+$/, 'must be a name such as eu-central-1').optional(),
  bucket: matching(/^\w[\w.-]+$/, "must be a bucket's name"),
  path,
  user: line.describe('The access key ID.'),
});
const sftp = z.strictObject({
  type: z.literal('sftp'),
  host: matching(new RegExp(`^(${HOST})$`, 'i'), 'must be a host name or an IP address'),
  port: z.int().min(1).max(65_535).default(22),
  path: path.describe("In the user's home folder, unless it starts with a slash."),
  user: line,
});
const webdav = z.strictObject({
  type: z.literal('webdav'),
  url: url('(/[\\p{L}\\w .~%@+/-]*)?(?<! )', 'https://example.com/dav/backups'),
  user: line,
});

/** A server that holds backup snapshots. For safety, no field lets a caller name a program, a local file or an rclone option. */
export const remoteSchema = z.discriminatedUnion('type', [s3, sftp, webdav]);
export type Remote = z.output<typeof remoteSchema>;

const secret = { password: line.describe('For S3, the secret access key.') };
export const remoteLoginSchema = z.discriminatedUnion('type', [
  s3.extend(secret),
  sftp.extend(secret),
  webdav.extend(secret),
]);
export type RemoteLogin = z.output<typeof remoteLoginSchema>;

/** Whether the text starts with a URL scheme, and so names a backup server rather than a local path. */
export const isRemoteAddress = (text: string): boolean => /^[\w+]+:\/\//.test(text);

/** Formats a backup server as a URL without a password, such as `sftp://user@host/path`. `lattice restore` accepts this form. */
export function addressOf(remote: Remote): string {
  const user = encodeURIComponent(remote.user).replaceAll("'", '%27');
  if (remote.type === 'sftp')
    return `sftp://${user}@${remote.host}${remote.port === 22 ? '' : `:${remote.port}`}/${encodeURI(remote.path)}`;
  const start = (base: string): string =>
    base.replace(/^http(s?):\/\//i, (_, tls) => `${remote.type}${tls ? '' : '+http'}://${user}@`);
  if (remote.type === 'webdav') return start(remote.url);
  const folder = [start(remote.endpoint.replace(/\/$/, '')), remote.bucket, encodeURI(remote.path)];
  return `${folder.filter(Boolean).join('/')}${remote.region ? `?region=${remote.region}` : ''}`;
}

/** The inverse of `addressOf`. Throws USAGE, without quoting the address, which may hold a password. */
export function parseAddress(address: string): Remote {
  try {
    const [, type, plain, name = '', server = '', rest = '', region] =
      /^(s3|sftp|webdav)(\+http)?:\/\/([^:/]+)@([^/?]+)\/?([^?]*)(?:\?region=(.*))?$/.exec(address.trim()) ?? [];
    const [origin, common] = [`${plain ? 'http' : 'https'}://${server}`, { type, user: decodeURIComponent(name) }];
    const folder = type === 'webdav' ? rest : decodeURI(rest);
    const [bucket, ...below] = folder.split('/');
    const [host, port = 22] = server.split(/:(?=\d+$)/);
    const fields = {
      s3: { endpoint: origin, bucket, path: below.join('/') },
      sftp: { host, port: Number(port), path: folder },
      webdav: { url: `${origin}/${rest}` },
    }[type as Remote['type']];
    return remoteSchema.parse({ ...common, ...fields, ...(region && { region }) });
  } catch {
    throw new LatticeError(
      'USAGE',
      'The address must be s3://KEY_ID@HOST/BUCKET/FOLDER, sftp://USER@HOST/FOLDER or webdav://USER@HOST/FOLDER, without the password.',
    );
  }
}
