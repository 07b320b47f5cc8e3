import { stringify } from 'yaml';
import { printableJson } from '../../base/printable.ts';
import { findCluster } from '../cluster.ts';
import { type Command, say } from '../command.ts';
import { overviewOf } from '../overview.ts';
import { screenOf } from '../screen.ts';

export const status: Command = {
  name: 'status',
  usage: '[CLUSTER]',
  about: 'Shows members, certificates, backups, what is under way and what to do',
  flags: [{ name: 'output', short: 'o', type: 'text', about: 'json or yaml' }],
  async run(call) {
    const form = call.flags.text('output');
    if (!['', 'json', 'yaml'].includes(form)) throw new Error('--output must be json or yaml');
    const overview = await overviewOf(call, await findCluster(call));
    if (form === '') return say(call, ...screenOf(overview, call.clock.wallMs()));
    const text =
      form === 'json' ? JSON.stringify(overview, null, 2) : stringify(overview).trimEnd();
    call.output.lines([printableJson(text)]);
  },
};
