// The server in check.sh's pods: it counts its starts in its volume, and answers every request.
const { existsSync, readFileSync, writeFileSync } = require('node:fs');
const { createServer } = require('node:http');
const { hostname } = require('node:os');

const file = '/data/starts';
const starts = (existsSync(file) ? Number(readFileSync(file, 'utf8')) : 0) + 1;
writeFileSync(file, String(starts));
process.stdout.write(`start ${starts} of ${hostname()}\n`);
createServer((_, response) => response.end(`${hostname()}\n`)).listen(8080);
process.on('SIGTERM', () => process.exit(0));
