# The S3 server of the suites, which is SeaweedFS. Source it after lib.sh.
#   prepare_s3 PORT   installs the server with micromamba, and sets s3_command to its command line. It
#                     takes nine ports on loopback from PORT on, and keeps its data and logs in $work.
# The S3 clients of the script then find the server and its static keys in the environment.
prepare_s3() { # PORT
  local port=$1 home=${XDG_CACHE_HOME:-$HOME/.cache}/seaweedfs/4.18
  export AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=moldau AWS_SECRET_ACCESS_KEY=moldau-secret AWS_REGION=us-west-2
  export AWS_ENDPOINT_URL=http://127.0.0.1:$((port + 6))
  [ -x "$home/bin/weed" ] || micromamba create -q -y -p "$home" -c conda-forge seaweedfs=4.18
  mkdir "$work/s3"
  cat >"$work/s3.json" <<END
{"identities": [
  {"name": "moldau", "credentials": [{"accessKey": "$AWS_ACCESS_KEY_ID", "secretKey": "$AWS_SECRET_ACCESS_KEY"}], "actions": ["Admin", "Read", "List", "Write"]},
  {"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": "reader-secret"}], "actions": ["Read", "List"]}]}
END
  s3_command=(env TMPDIR="$work" "$home/bin/weed" server -dir="$work/s3" -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false
    -master.port="$port" -master.port.grpc=$((port + 1)) -volume.port=$((port + 2)) -volume.port.grpc=$((port + 3))
    -filer.port=$((port + 4)) -filer.port.grpc=$((port + 5)) -s3 -s3.port=$((port + 6)) -s3.port.grpc=$((port + 7))
    -s3.port.iceberg=$((port + 8)) -s3.config="$work/s3.json" -master.volumeSizeLimitMB=256 -volume.max=50
    -volume.preStopSeconds=0)
}
