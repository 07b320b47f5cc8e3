import { formatTable } from '../../base/text/table.ts';
import { formatId } from '../../proto/ids.ts';

/** Results as etcdutl prints them with `-w`, byte for byte. */
export const outputFormats = ['simple', 'table', 'json', 'fields'] as const;
export type OutputFormat = (typeof outputFormats)[number];

/** A result in each of etcdutl's output formats. */
export type Result = {
  /** For `simple` and `table`: headings with human-readable values. */
  readonly columns: readonly (readonly [heading: string, value: string])[];
  /** For `fields`: names and exact values. */
  readonly fields: readonly (readonly [name: string, value: string | number | boolean])[];
  readonly json: Readonly<Record<string, unknown>>;
  /** For `simple`: replaces the columns when one line is not enough. */
  readonly text?: string;
};

/** The returned text has no trailing newline. */
export function formatResult(result: Result, format: OutputFormat): string {
  switch (format) {
    case 'simple':
      return result.text ?? result.columns.map(([, value]) => value).join(', ');
    case 'table':
      return formatTable(
        result.columns.map(([heading]) => heading),
        [result.columns.map(([, value]) => value)],
      );
    case 'json':
      return JSON.stringify(result.json);
    case 'fields':
      return result.fields.map(([name, value]) => `"${name}" : ${value}`).join('\n');
  }
}

/** The result of `restore` and `import`: a description of the new data directory. */
export function memberResult(
  dataDir: string,
  made: {
    readonly memberId: bigint;
    readonly clusterId: bigint;
    readonly revision: number;
    /** Set when the member continues an existing log. */
    readonly appliedIndex?: number;
  },
): Result {
  const { revision, appliedIndex } = made;
  const [member, cluster] = [formatId(made.memberId), formatId(made.clusterId)];
  const applied = appliedIndex === undefined ? [] : [appliedIndex];
  return {
    columns: [
      ['data directory', dataDir],
      ['member', member],
      ['cluster', cluster],
      ['revision', String(revision)],
      ...applied.map((index) => ['applied index', String(index)] as const),
    ],
    fields: [
      ['DataDir', dataDir],
      ['MemberID', member],
      ['ClusterID', cluster],
      ['Revision', revision],
      ...applied.map((index) => ['AppliedIndex', index] as const),
    ],
    json: { dataDir, member, cluster, revision, appliedIndex },
  };
}
