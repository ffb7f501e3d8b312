# shellcheck shell=bash
# Writes the settings by which AWS's tools and SDKs use a cluster of `up`, and never AWS itself. Sourced by
# lib.sh.
#
#   DIR/aws.env         to be sourced by the user's shell: bash, zsh or dash
#   DIR/aws/config      settings and key in the format of AWS's own files; replaces the user's
#   DIR/aws/models/...  service endpoints for boto3 and `aws`, for any region. DynamoDB and its
#                       streams are this cluster. The others are below the domain .invalid, which no
#                       name server knows. Versions older than AWS_ENDPOINT_URL read these, too.

# Not a region of AWS. A tool that reads neither the endpoint nor the models finds no server for it.
aws_region=us-fastpath-1

# quoted TEXT: quotes it for any shell, if needed. printf's %q is only for bash.
quoted() {
  if [[ $1 =~ ^[A-Za-z0-9_./:+=@-]+$ ]]; then
    printf '%s' "$1"
  else
    printf "'%s'" "${1//\'/\'\\\'\'}"
  fi
}

# write_aws_env DATA: writes all these files, with the first key of gateway.keys.
write_aws_env() {
  local data=$1 endpoint id secret models mask service
  if ! read -r id secret < <(tr -d '\r' <"$data/gateway.keys" |
    grep -E '^[[:blank:]]*[[:alnum:]_]+[[:blank:]]+[[:graph:]]+[[:blank:]]*$'); then
    say "$data/gateway.keys has no line \"ID SECRET\": aws.env stays as it is"
    return
  fi
  mask=$(umask)
  umask 077
  endpoint=$(scheme)://127.0.0.1:$(gateway_port 1)
  models=$data/aws/models
  for service in dynamodb dynamodbstreams; do
    mkdir -p "$models/$service/2012-08-10"
    aws_rules >"$models/$service/2012-08-10/endpoint-rule-set-1.json"
  done
  aws_settings >"$data/aws/config"
  aws_partitions >"$models/partitions.json"
  aws_endpoints >"$models/endpoints.json"
  aws_variables >"$data/aws.env.new"
  mv "$data/aws.env.new" "$data/aws.env"
  umask "$mask"
}

# Each function below prints one file, from the variables of write_aws_env.

aws_variables() {
  local name
  cat <<'END'
# For AWS's tools and SDKs: source it (bash, zsh, dash), and they use this cluster only.
# Settings of another login are dropped here; a new shell has them again. cluster/up writes it anew.
for aws_name in $(env | sed -n 's/^\(AWS_[A-Za-z0-9_]*\)=.*/\1/p'); do
  case $aws_name in
    AWS_PAGER | AWS_DEFAULT_OUTPUT | AWS_MAX_ATTEMPTS | AWS_RETRY_MODE | AWS_CLI_*) ;;
    *) unset "$aws_name" ;;
  esac
done
unset aws_name
END
  cat <<END
export AWS_ACCESS_KEY_ID=$id
export AWS_SECRET_ACCESS_KEY=$(quoted "$secret")
# A region that exists nowhere, for tools that do not read the endpoint below.
export AWS_DEFAULT_REGION=$aws_region
export AWS_REGION=$aws_region
export AWS_ENDPOINT_URL=$endpoint
export AWS_ENDPOINT_URL_DYNAMODB=$endpoint
export DYNAMO_ENDPOINT=$endpoint
export AWS_CONFIG_FILE=$(quoted "$data/aws/config")
export AWS_SHARED_CREDENTIALS_FILE=$(quoted "$data/aws/config")
export AWS_DATA_PATH=$(quoted "$models")
export AWS_EC2_METADATA_DISABLED=true
END
  if [[ -n ${FASTPATH_TLS_CA:-} ]]; then
    say "# The cluster's authority: for boto3 and aws, for Node.js, and for Fastpath's own programs."
    for name in AWS_CA_BUNDLE NODE_EXTRA_CA_CERTS FASTPATH_TLS_CA; do
      say "export $name=$(quoted "$FASTPATH_TLS_CA")"
    done
  else
    say 'unset FASTPATH_TLS_CA'
  fi
  cat <<END
# No proxy between this machine and itself, nor for names that only fail to resolve.
aws_direct=127.0.0.1,localhost,fastpath.invalid,$aws_region.amazonaws.com
END
  cat <<'END'
no_proxy=${no_proxy:-${NO_PROXY:-}}
NO_PROXY=${NO_PROXY:-$no_proxy}
case ,$no_proxy, in
  ,\*, | *",$aws_direct,"*) ;;
  *) no_proxy=${no_proxy:+$no_proxy,}$aws_direct ;;
esac
case ,$NO_PROXY, in
  ,\*, | *",$aws_direct,"*) ;;
  *) NO_PROXY=${NO_PROXY:+$NO_PROXY,}$aws_direct ;;
esac
export no_proxy NO_PROXY
unset aws_direct
END
}

aws_settings() {
  cat <<END
[default]
aws_access_key_id = $id
aws_secret_access_key = $secret
region = $aws_region
endpoint_url = $endpoint
sts_regional_endpoints = regional
END
}

aws_partitions() {
  cat <<END
{"version": "1.1", "partitions": [{
  "id": "fastpath", "regionRegex": ".*", "regions": {},
  "outputs": {
    "name": "fastpath", "implicitGlobalRegion": "$aws_region",
    "dnsSuffix": "fastpath.invalid", "dualStackDnsSuffix": "fastpath.invalid",
    "supportsFIPS": true, "supportsDualStack": true
  }
}]}
END
}

# boto3 before 1.26 reads only this file. Later versions have rules for each service.
aws_endpoints() {
  cat <<END
{"version": 3, "partitions": [{
  "partition": "fastpath", "partitionName": "Fastpath", "dnsSuffix": "fastpath.invalid",
  "regionRegex": ".*", "regions": {},
  "defaults": {
    "hostname": "{service}.{region}.{dnsSuffix}", "protocols": ["https"], "signatureVersions": ["v4"]
  },
  "services": {"dynamodb": {
    "defaults": {"hostname": "${endpoint#*://}", "protocols": ["$(scheme)"]}, "endpoints": {}
  }, "streams.dynamodb": {
    "defaults": {"hostname": "${endpoint#*://}", "protocols": ["$(scheme)"],
                 "credentialScope": {"service": "dynamodb"}},
    "endpoints": {}
  }}
}]}
END
}

aws_rules() {
  cat <<END
{"version": "1.0",
 "parameters": {
   "Region": {"builtIn": "AWS::Region", "required": false, "documentation": "", "type": "String"},
   "Endpoint": {"builtIn": "SDK::Endpoint", "required": false, "documentation": "", "type": "String"}
 },
 "rules": [
   {"type": "endpoint", "conditions": [{"fn": "isSet", "argv": [{"ref": "Endpoint"}]}],
    "endpoint": {"url": {"ref": "Endpoint"}, "properties": {}, "headers": {}}},
   {"type": "endpoint", "conditions": [],
    "endpoint": {"url": "$endpoint", "properties": {}, "headers": {}}}
 ]}
END
}
