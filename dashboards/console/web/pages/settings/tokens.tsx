import { useState } from 'preact/hooks';
import { TOKEN_KINDS, unreachableText } from '../../../../../core/operations/tokens.text.ts';
import { type OpenToken, TOKENS } from '../../../../../core/operations/tokens.ts';
import { gateway } from '../../api.ts';
import { Card, FormDialog, Loaded, Table } from '../../components/index.ts';
import { dateAndTime } from '../../format.ts';
import { useGateway } from '../../hooks.ts';

const REFRESH_MS = 15_000;
const nameOf = ({ kind, subject }: OpenToken): string => `the ${TOKEN_KINDS[kind]} for ${subject}`;

export function Tokens() {
  const list = useGateway(TOKENS.list, {}, REFRESH_MS);
  const [chosen, setChosen] = useState<OpenToken>();
  const revokeButton = (token: OpenToken) => (
    <button type="button" class="quiet" aria-label={`Revoke ${nameOf(token)}`} onClick={() => setChosen(token)}>
      Revoke
    </button>
  );
  return (
    <Card title="Tokens and links" id="tokens" hint="Each gives access without a password">
      <Loaded resource={list}>
        {({ tokens, unreachable }) => (
          <>
            {unreachable.length > 0 && <p class="card-body fault">{unreachableText(unreachable)}</p>}
            <Table
              label="Tokens and links"
              empty="None is open."
              rows={tokens}
              rowKey={({ id }) => id}
              pageSize={25}
              columns={[
                { label: 'For', cell: ({ subject }) => subject },
                { label: 'Kind', cell: ({ kind }) => TOKEN_KINDS[kind] },
                { label: 'Issuer', cell: ({ by }) => by ?? 'Unknown' },
                { label: 'Expires', cell: ({ expiresMs }) => (expiresMs ? dateAndTime(expiresMs) : 'Never') },
                { label: 'Actions', class: 'row-actions', cell: revokeButton },
              ]}
            />
          </>
        )}
      </Loaded>
      {chosen && (
        <FormDialog
          title={`Revoke ${nameOf(chosen)}?`}
          submitLabel="Revoke"
          isDanger
          onSubmit={() => gateway(TOKENS.revoke, { params: chosen }).finally(list.reload)}
          onClose={() => setChosen(undefined)}
        >
          It stops working at once.
        </FormDialog>
      )}
    </Card>
  );
}
