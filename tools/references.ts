/** Finds broken links, anchors and file names in documents and comments. */
import { dirname, join } from 'node:path';

/** Every file of the repository, by its path from the root. */
type Files = ReadonlyMap<string, string>;

/** A source file or a page, by any end of its path: `wal.ts`, `wal/wal.ts`, `tls.md#rotation`. */
const fileName = /(?<![\w./*}$…-])[\w.][\w./-]*(?<![./])\.(?:ts|md|sh)(?:#[\w-]+)?(?![\w*{-])/g;
/** Any other file or folder, if its path starts at the root. */
const rootPath =
  /(?<![\w./-])(?:src|test|tools|docs|charts|crds|examples)\/[\w./-]*[\w/](?![\w./-]*[*{<$])/g;
/** Code may name a page in a message, too. */
const pageName = /(?<![\w.-])docs\/[\w/-]+\.md(?:#[\w-]+)?/g;

/** Returns complaints as `file:line: what is wrong`. */
export function checkReferences(files: Files): string[] {
  const ends = pathEnds(files);
  const complaints = new Set<string>();
  for (const [path, text] of files) {
    text.split('\n').forEach((line, index) => {
      const check = (written: string, exists: boolean, target: string): void => {
        const problem = exists ? anchorProblem(files, target) : 'does not exist';
        if (problem) complaints.add(`${path}:${index + 1}: ${written} ${problem}`);
      };
      for (const link of path.endsWith('.md') ? linksIn(line) : []) {
        const target = link.startsWith('#') ? path + link : join(dirname(path), link);
        check(link, ends.has(`/${withoutAnchor(target)}`), target);
      }
      for (const name of namesIn(path, line)) {
        const target =
          name.startsWith('.') && name.includes('./') ? join(dirname(path), name) : name;
        check(name, ends.has(withoutAnchor(target)), target);
      }
    });
  }
  return [...complaints];
}

/** The anchors that GitHub gives a page's headings. */
export function anchorsOf(page: string): readonly string[] {
  const headings = page.replace(/^ *```[\s\S]*?^ *```/gm, '').match(/(?<=^#+ ).*/gm) ?? [];
  const slugs = headings.map((heading) =>
    heading
      .replace(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-'),
  );
  return slugs.map((slug, at) => {
    const earlier = slugs.slice(0, at).filter((one) => one === slug).length;
    return earlier === 0 ? slug : `${slug}-${earlier}`;
  });
}

function anchorProblem(files: Files, target: string): string | undefined {
  const [path = '', anchor] = target.split('#');
  const page = path.endsWith('.md') ? files.get(path) : undefined;
  if (anchor === undefined || page === undefined) return undefined;
  return anchorsOf(page).includes(anchor) ? undefined : 'has no such heading';
}

const linkTarget = /(?<=\]\(|src="|srcset="|href=")[^)"\s]+/g;

function linksIn(line: string): readonly string[] {
  return (line.match(linkTarget) ?? []).filter((link) => !/^[a-z]+:/.test(link));
}

function namesIn(path: string, line: string): readonly string[] {
  const isDocument = path.endsWith('.md');
  const comment = /(?:^\s*\*|(?:^|\s)(?:\/\/|\/\*\*?|##?)) (.*)/.exec(line)?.[1] ?? '';
  const prose = (isDocument ? line.replace(linkTarget, '') : comment).replace(/\w+:\/\/\S+/g, '');
  // Tests make up the pages of their fixtures.
  const pages = isDocument || path.endsWith('.test.ts') ? [] : (line.match(pageName) ?? []);
  return [...(prose.match(fileName) ?? []), ...(prose.match(rootPath) ?? []), ...pages];
}

/** Every file and folder by each end of its path. The whole path is there with a leading slash too. */
function pathEnds(files: Files): ReadonlySet<string> {
  const ends = new Set<string>();
  for (const path of files.keys()) {
    const parts = ['', ...path.split('/')];
    for (let to = 1; to <= parts.length; to += 1) {
      for (let from = 0; from < to; from += 1) ends.add(parts.slice(from, to).join('/'));
    }
  }
  return ends;
}

function withoutAnchor(target: string): string {
  return target.replace(/\/?(#.*)?$/, '');
}
