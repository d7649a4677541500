import { LatticeError } from '../../core/base/errors/index.ts';
import { withoutLogin } from '../../core/clients/store-client/index.ts';

export interface Login {
  username?: string;
  password?: string;
}

/** Splits the credentials off an option's URL. Throws USAGE, without quoting the URL, which may contain a password. */
export function parseEngineUrl(option: string, text: string, example: string): { url: string; login: Login } {
  const url = URL.parse(text.trim());
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new LatticeError('USAGE', `${option} needs an http or https URL, such as ${example}.`);
  if (url.search !== '' || url.hash !== '')
    throw new LatticeError(
      'USAGE',
      `${option} takes a base URL, without "?" or "#"; see --help for the other options.`,
    );
  try {
    const [username, password] = [decodeURIComponent(url.username), decodeURIComponent(url.password)];
    return { url: withoutLogin(url.href), login: username === '' ? {} : { username, password } };
  } catch {
    throw new LatticeError('USAGE', `${option}: write "%" in a password as %25.`);
  }
}

/** Reads the environment variables `{prefix}_USERNAME` and `{prefix}_PASSWORD`. Throws USAGE. */
export function loginIn(env: NodeJS.ProcessEnv, prefix: string): Login {
  const [username, password] = [env[`${prefix}_USERNAME`], env[`${prefix}_PASSWORD`]];
  if (username) return { username, password: password ?? '' };
  if (password) throw new LatticeError('USAGE', `${prefix}_PASSWORD is set, but ${prefix}_USERNAME is not.`);
  return {};
}
