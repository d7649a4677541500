import { execFile } from 'node:child_process';
import { posix } from 'node:path';
import querystring from 'node:querystring';
import { promisify } from 'node:util';
import { errnoOf, LatticeError } from '../../../core/base/errors/index.ts';
import { addressOf, type RemoteLogin } from '../../../core/operations/backup-remote.ts';
import { fingerprintOf, HOST_KEY_MARK } from './recovery.ts';

const EXIT_NOT_FOUND = 3;
const CAUSES: [log: RegExp, cause: string][] = [
  [/spawn rclone ENOENT/, 'rclone is not installed; run `sudo apt install rclone`'],
  [/spawn ssh-keyscan ENOENT/, 'ssh-keyscan is not installed; run `sudo apt install openssh-client`'],
  [/knownhosts: key is unknown/, "the server's host key could not be read"],
  [/knownhosts:/, "the server's host key has changed; if you expected that, set the remote again"],
  [/unable to authenticate|401 Unauth|SignatureDoesNot|InvalidAccessKey/, 'the user or the password is wrong'],
  [/NoSuchBucket/, 'the bucket does not exist'],
  [/no space left|remaining disk space|quota ?exceeded|507 Insuff|StorageFull|cap exceeded/i, 'it is full'],
  [/RequestTimeTooSkewed/, "this machine's clock is wrong"],
  [/AuthorizationHeaderMalformed|BucketRegionError|PermanentRedirect/, 'the bucket is in another region'],
  [/AccessDenied|Forbidden|permission denied/, 'the user lacks permission'],
  [/x509:/, "the server's certificate is not trusted"],
  [/HTTP response to HTTPS|look like a TLS/, 'the server does not use HTTPS'],
  [/no such host|: lookup |getaddrinfo/, "the server's name was not found"],
  [/connection refused/i, 'the server refuses the connection'],
  [/timeout|timed out|unreachable|no route to host/i, 'the server does not respond'],
  [/connection (reset|lost)|broken pipe|\bEOF\b/, 'the connection was lost'],
  [/SSH_FX_FAILURE|405 Method/, 'the server refuses without a reason; it may be full or read-only'],
];

/** Derives an error from rclone's log without quoting it, since the server's responses in it may hold a password or a private page. */
export function failureOf(login: RemoteLogin, log: string): LatticeError {
  const status = /: ([45]\d\d)[ ,]/.exec(log)?.[1];
  const other = status ? `the server responds with HTTP status ${status}` : 'the request failed';
  const cause = CAUSES.find(([pattern]) => pattern.test(log))?.[1] ?? other;
  const code = cause.includes('full') ? 'DISK_FULL' : 'BACKUP_FAILED';
  return new LatticeError(code, `Cannot use ${addressOf(login)}: ${cause}.`, { remedy: 'Fix that, then try again.' });
}

/** Inherits no rclone configuration, cloud credentials or ssh-agent. */
function bareEnvironment(): NodeJS.ProcessEnv {
  const { PATH, SSL_CERT_FILE } = process.env;
  return { PATH, SSL_CERT_FILE, HOME: '/nonexistent', RCLONE_CONFIG: '/dev/null', AWS_EC2_METADATA_DISABLED: 'true' };
}

async function outputOf(program: string, args: string[], input = '', env = bareEnvironment()): Promise<string> {
  const running = promisify(execFile)(program, args, { env, timeout: 20_000 });
  running.child.stdin?.on('error', () => {}).end(input);
  return (await running).stdout.trim();
}

/** An SFTP server's keys, as known_hosts lines. Empty if it does not respond. */
export async function scanHostKeys(login: RemoteLogin): Promise<string | undefined> {
  if (login.type !== 'sftp') return undefined;
  const args = ['-T', '10', '-p', String(login.port), '--', login.host.replace(/[[\]]/g, '')];
  return outputOf('ssh-keyscan', args).catch((error) => {
    if (errnoOf(error) === 'ENOENT') throw failureOf(login, error.message);
    return '';
  });
}

/**
 * Fetches an SFTP server's host keys, and throws unless they match the fingerprint from the recovery sheet. A server that returns no keys
 * is not an error here, since rclone reports the cause when it connects.
 */
export async function checkedHostKeys(login: RemoteLogin, fingerprint: string): Promise<string | undefined> {
  const hostKeys = await scanHostKeys(login);
  if (!hostKeys || fingerprintOf(hostKeys) === fingerprint.trim().toLowerCase()) return hostKeys;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `The server's host key is not the one in the address. Check for a typing error. If the server was reinstalled, omit ${HOST_KEY_MARK} and what follows.`,
  );
}

/** Checks that an S3 bucket exists, since `rclone serve` would list a missing bucket as empty. */
export async function assertBucket(login: RemoteLogin): Promise<void> {
  if (login.type !== 's3') return;
  const { env, root } = await rcloneConfig({ ...login, path: '' });
  await outputOf('rclone', ['lsd', '--low-level-retries=1', root], '', env).catch(({ code }) => {
    if (code === EXIT_NOT_FOUND) throw failureOf(login, 'NoSuchBucket');
  });
}

/** The folders of other recovery keys at a remote that have a snapshot no older than those in `own`. */
export async function newerFolders(login: RemoteLogin, own: string, knownHostsFile?: string): Promise<string[]> {
  const { env, root } = await rcloneConfig(login, knownHostsFile);
  const flags =
    '-R --max-depth=2 --files-only --format=tp --use-server-modtime --disable=ListR --include=/lattice-*/*.snapshot';
  const lines = await outputOf('rclone', ['lsf', ...flags.split(' '), root], '', { ...env, TZ: 'UTC' });
  const files = [...lines.matchAll(/^(.*);(lattice-[0-9a-f]+)\//gm)].map(([, time = '', folder = '']) => ({
    time,
    folder,
  }));
  const newer = files.filter(({ time }) => files.every((file) => file.folder !== own || file.time <= time));
  return [...new Set(newer.map(({ folder }) => folder))].filter((folder) => folder !== own);
}

/** Defines the remote in the environment, where a value is never parsed for further options, and other users cannot read it. */
export async function rcloneConfig(login: RemoteLogin, knownHostsFile = '') {
  const env = bareEnvironment();
  const { root, ...options } = await optionsOf(login, knownHostsFile);
  for (const [name, value] of Object.entries({ TYPE: login.type, ...options }))
    env[`RCLONE_CONFIG_BACKUP_${name}`] = String(value);
  return { env, root: `backup:${root}` };
}

async function optionsOf(login: RemoteLogin, knownHostsFile: string) {
  if (login.type === 's3')
    return {
      root: posix.join(login.bucket, login.path),
      PROVIDER: 'Other',
      ENDPOINT: login.endpoint,
      REGION: login.region ?? /\/s3\.([a-z]+-[a-z-]+-\d+)\./.exec(login.endpoint)?.[1] ?? '',
      ACCESS_KEY_ID: login.user,
      SECRET_ACCESS_KEY: login.password,
      ENV_AUTH: false,
      // Keeps rclone from creating the bucket, as it would for a mistyped name.
      NO_CHECK_BUCKET: true,
      // rclone 1.60 would check an upload by its `?versionId`, which Cloudflare R2 refuses. A run checks its files in a listing instead.
      NO_HEAD: true,
    };
  const account = { USER: login.user, PASS: await outputOf('rclone', ['obscure', '-'], login.password) };
  if (login.type === 'webdav') {
    // Passes the URL's path as the root folder instead, since rclone creates missing folders only below its URL.
    const { origin, pathname } = new URL(login.url);
    return { ...account, root: posix.join(querystring.unescape(pathname), '/'), URL: origin, VENDOR: 'other' };
  }
  const server = {
    root: login.path,
    HOST: login.host.toLowerCase(),
    PORT: login.port,
    KNOWN_HOSTS_FILE: knownHostsFile,
  };
  return { ...account, ...server, SHELL_TYPE: 'none', DISABLE_HASHCHECK: true, SET_MODTIME: false };
}
