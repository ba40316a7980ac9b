#!/usr/bin/env bash
# record.sh COMMIT RELEASE writes testdata/RELEASE with today's recorder and the product code of a commit.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../.."
"$here/in-checkout.sh" "$1" sh -ec '
  cd tests/releases
  rm -rf record goldenlog site
  cp -r "$0/record" "$0/goldenlog" "$0/site" .
  cd ../..
  # Releases up to 0.5 have no floors in internal/.
  [ -d internal/data ] || find tests/releases/record tests/releases/goldenlog tests/releases/site -name "*.go" \
    -exec sed -i -E "s#internal/(data|redis|state|sys)/#internal/#" {} +
  # Releases up to 0.7 have no tests/support.
  [ -d tests/support ] || find tests/releases/record tests/releases/goldenlog tests/releases/site -name "*.go" \
    -exec sed -i "s#tests/support/#tests/#" {} +
  go run ./tests/releases/record "$0/testdata/$1"' "$here" "$2"
