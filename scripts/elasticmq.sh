#!/bin/sh
# Puts the libraries of ElasticMQ, which bench/queues.ts measures, into `.elasticmq`. It needs Java
# and Maven. Quick and silent if they are there. Returns an error if it cannot download them.
set -eu
cd "$(dirname -- "$0")/.."
version=1.7.1
[ -f ".elasticmq/$version" ] && exit 0
echo "strongroom: downloading ElasticMQ $version with Maven" >&2
rm -rf .elasticmq
mkdir .elasticmq
cd .elasticmq
cat >pom.xml <<END
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>strongroom</groupId><artifactId>bench</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>org.elasticmq</groupId><artifactId>elasticmq-server_2.13</artifactId>
    <version>$version</version>
  </dependency></dependencies>
</project>
END
mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=lib >&2
touch "$version"
