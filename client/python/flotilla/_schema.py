"""The parts of proto/flotilla/v1 that the library uses. A test compares the two.

A field is written number:name:type. A type ends in * if the field is repeated, and in ? if its
absence differs from zero. `uint` also stands for enums.
"""

# The number of each call in a Pipeline, and the stem of its two messages' names.
_CALLS = {
    "get": (3, "Get"), "batch_get": (4, "BatchGet"), "put": (5, "Put"), "delete": (6, "Delete"),
    "compare_and_swap": (7, "CompareAndSwap"), "increment": (8, "Increment"),
    "append": (9, "Append"), "delete_range": (10, "DeleteRange"), "txn": (12, "Txn"),
    "open_session": (14, "OpenSession"), "compare_and_delete": (17, "CompareAndDelete"),
    "expire": (18, "Expire"), "grant_lease": (19, "GrantLease"), "renew_lease": (20, "RenewLease"),
    "lease_put": (21, "LeasePut"), "revoke_lease": (22, "RevokeLease"), "lock": (24, "Lock"),
    "snapshot_scan": (25, "Scan"), "snapshot_get": (26, "BatchGet"), "close_snapshot": (27, "Scan"),
}
_HEADER = "1:header:RequestHeader "

MESSAGES = {
    "PipelineRequest": "2:operations:PipelineOperation*",
    "PipelineResponse": "1:results:PipelineResult*",
    "PipelineOperation": "1:id:uint " + " ".join(
        f"{number}:{name}:{stem}Request" for name, (number, stem) in _CALLS.items()),
    "PipelineResult": "1:id:uint 2:error:Error " + " ".join(
        f"{number}:{name}:{stem}Response" for name, (number, stem) in _CALLS.items()),
    "RequestHeader": "4:session_token:bytes 5:sequence:uint 6:acknowledged_below:uint "
                     "7:timeout_ms:uint 9:traceparent:string 10:first_try:bool",
    "OpenSessionRequest": _HEADER + "2:key:bytes 3:all_shards:bool",
    "OpenSessionResponse": "1:session_token:bytes 2:all_shards:bool",
    "GetShardMapRequest": "",
    "GetShardMapResponse": "1:cluster_id:uint 3:nodes:Node* 4:restored_from_cluster_id:uint",
    "Node": "2:client_address:string 5:zone:string",
    "Error": "1:code:int 2:reason:uint 3:outcome:uint 4:message:string 5:retry_after_ms:uint "
             "7:failed_operation:uint? 8:session_full:bool",
    "google.rpc.Status": "3:details:google.protobuf.Any*",
    "google.protobuf.Any": "1:type_url:string 2:value:bytes",

    "KeyValue": "1:key:bytes 2:value:bytes 3:version:uint 4:created_version:uint "
                "5:expire_time_ms:uint 6:is_hash:bool 7:is_leased:bool 8:value_type:uint",
    "GetRequest": _HEADER + "2:key:bytes 3:consistency:uint",
    "GetResponse": "1:row:KeyValue",
    "BatchGetRequest": _HEADER + "2:keys:bytes* 3:consistency:uint",
    "BatchGetResponse": "1:items:BatchGetResponse.Item*",
    "BatchGetResponse.Item": "1:row:KeyValue",
    "ScanRequest": _HEADER + "2:start_key:bytes 3:end_key:bytes 4:consistency:uint 5:reverse:bool "
                             "6:keys_only:bool 8:limit:uint 9:page_size:uint 10:page_token:bytes "
                             "13:keep_snapshot:bool",
    "ScanResponse": "1:rows:KeyValue* 3:next_page_token:bytes 6:snapshot_token:bytes",

    "PutRequest": _HEADER + "2:key:bytes 3:value:bytes 4:ttl_ms:uint",
    "PutResponse": "1:version:uint",
    "DeleteRequest": _HEADER + "2:key:bytes",
    "DeleteResponse": "1:found:bool",
    "IncrementRequest": _HEADER + "2:key:bytes 3:delta:int",
    "IncrementResponse": "1:value:int",
    "AppendRequest": _HEADER + "2:key:bytes 3:value:bytes",
    "AppendResponse": "1:version:uint",
    "ExpireRequest": _HEADER + "2:key:bytes 3:ttl_ms:uint",
    "ExpireResponse": "1:found:bool",
    "DeleteRangeRequest": _HEADER + "2:start_key:bytes 3:end_key:bytes 5:page_token:bytes",
    "DeleteRangeResponse": "1:deleted:uint 2:next_page_token:bytes",

    "Condition": "1:key:bytes 2:absent:bool 3:exists:bool 4:version:uint 5:value:bytes "
                 "6:compare:Comparison 7:created_version:uint 8:range_count:Condition.RangeCount",
    "Comparison": "1:relation:uint 2:version:uint 3:value:bytes 4:number:int",
    "Condition.RangeCount": "1:start_key:bytes 2:end_key:bytes 3:count:uint",
    "CompareAndSwapRequest": _HEADER + "2:condition:Condition 3:value:bytes 4:ttl_ms:uint",
    "CompareAndSwapResponse": "1:succeeded:bool 2:version:uint 3:current_value:bytes?",
    "CompareAndDeleteRequest": _HEADER + "2:condition:Condition",
    "CompareAndDeleteResponse": "1:succeeded:bool 2:version:uint 3:current_value:bytes?",
    "TxnRequest": _HEADER + "2:conditions:Condition* 3:then:WriteOperation* "
                            "4:otherwise:WriteOperation*",
    "TxnResponse": "1:succeeded:bool 2:results:WriteResult*",
    "WriteOperation": "1:put:WriteOperation.Put 2:delete:WriteOperation.Delete "
                      "3:increment:WriteOperation.Increment 4:append:WriteOperation.Append "
                      "5:get:WriteOperation.Get 6:expire:WriteOperation.Expire "
                      "7:set_value:WriteOperation.SetValue",
    "WriteOperation.Put": "1:key:bytes 2:value:bytes 3:ttl_ms:uint",
    "WriteOperation.Delete": "1:key:bytes",
    "WriteOperation.Increment": "1:key:bytes 2:delta:int",
    "WriteOperation.Append": "1:key:bytes 2:value:bytes",
    "WriteOperation.Get": "1:key:bytes",
    "WriteOperation.Expire": "1:key:bytes 2:ttl_ms:uint",
    "WriteOperation.SetValue": "1:key:bytes 2:value:bytes",
    "WriteResult": "1:version:uint 2:number:int 3:not_found:bool 4:row:KeyValue",

    "GrantLeaseRequest": _HEADER + "2:key:bytes 3:ttl_ms:uint",
    "GrantLeaseResponse": "1:lease_id:bytes",
    "RenewLeaseRequest": _HEADER + "2:lease_id:bytes 3:condition:Condition",
    "RenewLeaseResponse": "1:succeeded:bool",
    "LeasePutRequest": _HEADER + "2:lease_id:bytes 3:key:bytes 4:value:bytes",
    "LeasePutResponse": "2:version:uint",
    "RevokeLeaseRequest": _HEADER + "2:lease_id:bytes",
    "RevokeLeaseResponse": "1:found:bool 2:deleted:uint",
    "LockRequest": _HEADER + "2:lease_id:bytes 3:key:bytes 4:value:bytes 5:wait_ms:uint",
    "LockResponse": "1:acquired:bool 2:fencing_token:uint 3:holder:KeyValue 4:holder_user:string",

    "WatchManyRequest": "1:commands:WatchCommand*",
    "WatchManyResponse": "1:results:WatchResult*",
    "WatchCommand": "1:watch_id:uint 2:create:WatchCommand.Create 3:credit:uint "
                    "4:cancel:WatchCommand.Cancel",
    "WatchCommand.Create": "1:request:WatchRequest 2:credit:uint",
    "WatchCommand.Cancel": "",
    "WatchResult": "1:watch_id:uint 2:response:WatchResponse 3:error:Error",
    "WatchRequest": "1:key:bytes 2:start_key:bytes 3:end_key:bytes 4:cursor:bytes "
                    "5:initial_state:bool 6:progress_interval_ms:uint",
    "WatchResponse": "1:events:WatchEvent* 2:cursor:bytes 3:synced:bool 4:partial:bool "
                     "5:reset:bool 6:lag_ms:uint? 7:elapsed_ms:uint",
    "WatchEvent": "1:type:uint 2:row:KeyValue",
}

REASONS = dict(enumerate("""
    UNSPECIFIED INVALID_REQUEST NOT_LEADER NO_LEADER WRONG_SHARD OVERLOADED DISK_FULL
    DEADLINE_EXCEEDED LEADERSHIP_LOST SESSION_UNKNOWN SHUTTING_DOWN PERMISSION_DENIED REPLICA_FAILED
    NOT_READY NOT_A_NUMBER NUMBER_OVERFLOW VALUE_TOO_LARGE SEQUENCE_FORGOTTEN SESSION_WINDOW_FULL
    INTERNAL UNSUPPORTED SESSION_OF_PARENT UNAUTHENTICATED RATE_LIMITED QUOTA_EXCEEDED
    LEASE_NOT_FOUND COMPACTED TXN_CONFLICT SNAPSHOT_LOST""".split()))
# Older releases have only hashes, and name no type.
COLLECTION_TYPES = {0: "hash", 1: "hash", 2: "list", 3: "set", 4: "zset", 5: "stream"}
RELATIONS = {"<": 1, "==": 2, "<=": 3, ">": 4, "!=": 5, ">=": 6}
READ_CONSISTENCY_STALE = 2
