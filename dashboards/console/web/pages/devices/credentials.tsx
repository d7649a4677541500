import type { Convention, HttpKindName } from '../../../../../core/inputs/index.ts';
import type { Credentials } from '../../../../../core/operations/accounts.ts';
import { CodeBlock, CopyFields, SelectField } from '../../components/index.ts';

export type Kind = Convention | HttpKindName | '';

/** The display name of each firmware decoder, injected at build time by `bundleScript`. */
declare const DECODER_TITLES: Record<Convention, string>;
declare const HTTP_TITLES: [HttpKindName, string][];
const KINDS: Record<Convention | '', string> = { '': 'Any MQTT client (Lattice topics)', ...DECODER_TITLES };

export function kindOf(input = ''): Convention | '' {
  return Object.hasOwn(KINDS, input) ? (input as Convention) : '';
}

export const SENDERS = [...(Object.entries(KINDS) as [Kind, string][]), ...HTTP_TITLES];

export function KindField(props: { value: Kind; hint: string; onChange: (kind: Kind) => void }) {
  return <SelectField label="Firmware" options={Object.entries(KINDS) as [Kind, string][]} {...props} />;
}

export function CredentialsView({ credentials }: { credentials: Credentials }) {
  const { username, password, urls, topic = '', token, ca, kind, place, settings, notes, isLoopback } = credentials;
  const isInUrl = token !== undefined && urls[0]?.includes(token);
  const rows: Record<string, string> = isInUrl
    ? Object.fromEntries(urls.map((url, at) => [at === 0 ? 'URL' : `URL ${at + 1}`, url]))
    : {
        ...(token ? { URL: urls[0] ?? '' } : { Broker: urls.join(' ') }),
        Username: username,
        Password: password,
        ...(kind === undefined && { Topic: topic }),
      };
  return (
    <>
      <p class="hint warning">Copy the {isInUrl ? 'URL' : 'password'} now. It is not shown again.</p>
      <CopyFields fields={rows} />
      <p>{place}:</p>
      <CodeBlock text={settings} label="the settings" />
      {notes.map((note) => (
        <p key={note} class="hint">
          {note}
        </p>
      ))}
      {isLoopback && (
        <p class="hint">
          Only the mesh's own machine can connect. For devices on the LAN, restart the mesh with{' '}
          <code>--listen 0.0.0.0</code>.
        </p>
      )}
      {ca !== undefined && (
        <details>
          <summary>CA certificate for TLS (ca.crt)</summary>
          <CodeBlock text={ca} label="the CA certificate" />
        </details>
      )}
    </>
  );
}
