import { writeFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { humanBytes } from '../../base/text/human-bytes.ts';
import { findCluster } from '../cluster.ts';
import { type Command, printLine } from '../command.ts';
import { reportFiles } from '../report-files.ts';
import { nameTimestamp } from './backup.ts';

export const report: Command = {
  name: 'report',
  usage: '[CLUSTER]',
  about: 'Writes an archive for support, without secrets or values',
  flags: [
    { name: 'file', short: 'f', type: 'text', about: 'Default: CLUSTER-report-TIME.tar.gz' },
    {
      name: 'logs',
      type: 'bool',
      initial: 'true',
      about: 'Include logs, which may name keys and users',
    },
    {
      name: 'operator-namespace',
      type: 'text',
      about: "Include the operator's log lines on this cluster",
    },
  ],
  async run(call) {
    const cluster = await findCluster(call);
    const folder = `${cluster.name}-report-${nameTimestamp(call)}`;
    const path = call.flags.text('file') || `${folder}.tar.gz`;
    const { files, gaps } = await reportFiles(call, cluster);
    const archive = pack();
    for (const [name, text] of files) archive.entry({ name: `${folder}/${name}` }, text);
    archive.finalize();
    const bytes = gzipSync(await buffer(archive as unknown as AsyncIterable<Uint8Array>));
    await writeFile(path, bytes, { flag: 'wx', mode: 0o600 });
    printLine(call, ...gaps, `Wrote ${path}: ${files.size} files, ${humanBytes(bytes.length)}`);
  },
};
