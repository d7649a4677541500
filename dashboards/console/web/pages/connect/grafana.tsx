import type { ConnectView } from '../../../model/connect.ts';
import { Card, CodeBlock, CopyFields } from '../../components/index.ts';
import type { Login } from './snippets.ts';

export function Grafana({ view: { grafana, commands }, login }: { view: ConnectView; login: Login }) {
  if (!grafana)
    return <Card title="Grafana" hint="The dashboards need the embedded store, InfluxDB or VictoriaMetrics." />;
  const { type, fields, ca, external, isLoopback, dashboards } = grafana;
  return (
    <Card title="Grafana" id="grafana">
      <div class="card-body">
        <p>
          1. Under Connections, add a data source of the type <b>{type}</b>:
        </p>
        <CopyFields fields={{ ...fields, ...(!external && { User: login.username, Password: login.password }) }} />
        {external && (
          <p class="hint">
            Lattice's accounts do not work in {external}. If it needs a login, use a read-only one of its own.
          </p>
        )}
        {isLoopback && (
          <p class="hint">This URL works only on the same machine as Lattice. A container needs host networking.</p>
        )}
        {ca && (
          <details>
            <summary>Add this CA certificate to its TLS settings</summary>
            <CodeBlock text={ca} label="the CA certificate" />
          </details>
        )}
        <p>2. Download these files. Under Dashboards, New, Import, upload each and pick that data source.</p>
        <div class="actions">
          {dashboards.map(({ uid, title }) => (
            <a key={uid} class="quiet" href={`/api/connect/dashboards/${uid}`} download={`${uid}.json`}>
              {title}
            </a>
          ))}
        </div>
        {commands && (
          <p class="hint">Or do both with the token of a Grafana service account that has the role Admin:</p>
        )}
        {commands && <CodeBlock text={commands.push} label="the command that sets up Grafana" />}
      </div>
    </Card>
  );
}
