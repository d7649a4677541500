import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { BACKUPS, type RecoverySheet } from '../../../../../core/operations/backups.ts';
import { RECOVERY } from '../../../../../core/operations/recovery.ts';
import { gateway, gatewayUrl, type ResponseOf } from '../../api.ts';
import { Dialog, ErrorMessage, Facts, FormDialog } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { errorOf, OperatorPassword, Progress } from './parts.tsx';

type Closing = { onClose: () => void };

/** Asks for the operator's password, and then shows a page to print. */
export function SecretDialog<Data>(
  props: Closing & {
    title: string;
    loaded?: Data;
    load: (password: string) => Promise<Data>;
    children: (data: Data) => ComponentChildren;
  },
) {
  const { load, loaded, children, ...dialog } = props;
  const [[password, setPassword], [data, setData]] = [useState(''), useState(loaded)];
  const submit = async () => {
    setData(await load(password));
    return 'stay open';
  };
  return data === undefined ? (
    <FormDialog {...dialog} submitLabel="Continue" onSubmit={submit}>
      <OperatorPassword value={password} onInput={setPassword} />
    </FormDialog>
  ) : (
    <Dialog {...dialog}>
      <div class="form recovery-sheet">
        {children(data)}
        <div class="actions">
          <button type="button" class="quiet" onClick={() => print()}>
            Print
          </button>
          <button type="button" class="quiet" onClick={props.onClose}>
            Close
          </button>
        </div>
      </div>
    </Dialog>
  );
}

export function SheetDialog(props: Closing & { loaded?: RecoverySheet }) {
  return (
    <SecretDialog {...props} title="Recovery sheet" load={(password) => gateway(BACKUPS.sheet, { body: { password } })}>
      {({ site, address, password, recoveryKey, otherKeys, steps }) => (
        <>
          <p>Keep this in another building, and keep it private: it opens all data of the Lattice site {site}.</p>
          <Facts
            items={Object.entries({
              Address: address,
              'Server password': password,
              'Recovery key': recoveryKey,
              'Keys of earlier backups': otherKeys?.join(', '),
            }).filter(([, value]) => value)}
          />
          <ol>
            {steps.map((step) => (
              <li key={step}>{step.replaceAll('`', '')}</li>
            ))}
          </ol>
        </>
      )}
    </SecretDialog>
  );
}

export function DownloadDialog(props: Closing) {
  const load = (password: string) => gateway(RECOVERY.allowDownload, { body: { password } });
  return (
    <SecretDialog {...props} title="Download a backup" load={load}>
      {(allowed) => <Download {...allowed} />}
    </SecretDialog>
  );
}

/** Shows a backup's recovery key and its download link. With a plain link, unlike `fetch`, the browser streams the file to disk. */
function Download({ ticket, gateway, site, recoveryKey }: ResponseOf<typeof RECOVERY.allowDownload>) {
  const { progress, problem } = useGateway(RECOVERY.downloadState, { gateway }, 1_000).data ?? {};
  const name = `lattice-${site}-${new Date().toLocaleDateString('sv')}.backup`;
  return (
    <>
      <p>Print this key or write it down. The file is encrypted, and cannot be restored without it.</p>
      <Facts items={Object.entries({ File: name, 'Recovery key': recoveryKey })} />
      <p>To use it, install Lattice, open its console and choose “Restore a backup”.</p>
      <Progress label="Downloading" progress={progress} />
      <ErrorMessage error={errorOf(problem)} />
      {!progress && (
        <a
          class="primary"
          download={name}
          href={gatewayUrl(RECOVERY.download, { gateway, query: { ticket, format: 'snapshot' } })}
        >
          Download
        </a>
      )}
    </>
  );
}
